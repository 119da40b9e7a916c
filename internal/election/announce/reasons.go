package announce

import "math/bits"

// Reasons is a bit set of the reasons why an instance is not ready to work as master. Zero means that it is
// ready. Each instance sends its reasons to its peers.
type Reasons uint16

// The following constants are reasons why an instance cannot do the work, the most serious first. See
// PROTOCOL.md §1.3.
const (
	ReasonMirror   Reasons = 1 << iota // the instance has no vote, because failover.voters does not name it
	ReasonWitness                      // the instance is configured never to become master
	ReasonDrained                      // the instance does not become master until an operator resumes it
	ReasonPaused                       // the instance does not claim for a while, for example after a failure
	ReasonHealth                       // the health check of the instance's workload fails
	ReasonFault                        // the instance may neither vote nor become master
	ReasonIsolated                     // the instance receives no packets any more, and was probably cut off
	ReasonLate                         // the instance's process did not run for a while, and may have missed packets
	ReasonAddress                      // the network interface for one of its floating addresses has no carrier
	ReasonDisk                         // the instance's state directory cannot be written
	ReasonCommand                      // the command that the instance runs as master ends again and again
	ReasonMemory                       // the instance's machine has no memory left
	ReasonStarting                     // the instance's command has started, but is not ready yet
	ReasonCopying                      // the instance's copy of the cache is incomplete
	reasonsEnd
)

const (
	// Barring is the set of [Reasons] that disqualify an instance from becoming master. Only an operator's
	// forced promotion overrides them.
	Barring = ReasonAddress - 1
	// Hindering is the set of [Reasons] that make an instance a last resort: it becomes master only if no
	// healthier instance is available.
	Hindering = ReasonStarting - 1 - Barring
	// Passing is the set of [Reasons] that are temporary, such as a cache that is still being copied. A
	// planned handover waits for them to clear.
	Passing = reasonsEnd - ReasonStarting
)

// Has reports whether r contains at least one of the reasons in s.
func (r Reasons) Has(s Reasons) bool { return r&s != 0 }

// Set adds the reasons s to r if cond is true.
func (r *Reasons) Set(cond bool, s Reasons) { set(r, cond, s) }

// Burden rates how unfit an instance with these reasons is to be master, from 0 (fit) to 2. The election
// prefers a lower value. An incomplete cache does not count here, because caches are compared separately.
func (r Reasons) Burden() int {
	switch {
	case r.Has(Hindering):
		return 2
	case r.Has(ReasonStarting):
		return 1
	}
	return 0
}

// First returns the most serious of the reasons r, or 0 if there is none.
func (r Reasons) First() Reasons { return r & -r }

// Number returns the index of the bit that is set in r. Exactly one bit must be set.
func (r Reasons) Number() int { return bits.TrailingZeros16(uint16(r)) }

// UnreadableCopy explains the pause of an instance whose copy of the cache has a newer format.
const UnreadableCopy = "a later release has written its copy of the cache, so it waits for a peer's copy; " +
	"install that release again, restore a backup, or force its promotion to begin with an empty cache"
