// Package pauses relates short pauses of a machine or the network to the lease that outlasts them. It is pure.
package pauses

import "time"

// Gap is a silence that ended a term, although the master's process was back soon afterwards.
type Gap struct {
	Master string        // the name of the master whose term ended
	Since  time.Duration // the time of the last contact, on CLOCK_BOOTTIME
	Length time.Duration // the time until the next contact; 0 if there was no gap

	Stalled     time.Duration // Stalled is the part of the gap during which this process did not run.
	StalledPeer string        // StalledPeer is the name of a peer that then reported that it had not run, or "".
}

// WasPaused reports whether this process was held up for long enough to explain the gap.
func (g Gap) WasPaused() bool { return g.Stalled >= g.Length/3 }

// MinRetries is the least Lease.Retries. With fewer, a single lost heartbeat ends a term, whatever the delay is.
const MinRetries = 3

// Lease has the settings that decide which pauses a master survives.
type Lease struct {
	Delay     time.Duration
	Retries   int
	HasQuorum bool
}

// Outlasts returns the longest pause that does not end a term, whenever it begins.
func (l Lease) Outlasts() time.Duration { return l.Delay * l.spareTenths() / 10 }

// DelayFor returns a round delay, greater than the present one, with which the lease outlasts the pause.
func (l Lease) DelayFor(pause time.Duration) time.Duration {
	const step = 100 * time.Millisecond
	return max(l.Delay, pause*10/l.spareTenths()).Truncate(step) + step
}

// spareTenths returns the result of Outlasts in tenths of the delay. A master works for 80 % of the lease, and its last
// heartbeat can be 1.1 delays old when the pause begins. Without a quorum, a master that is cut off stops one delay
// earlier. See PROTOCOL.md §2.
func (l Lease) spareTenths() time.Duration {
	tenths := 8*time.Duration(l.Retries) - 11
	if !l.HasQuorum {
		tenths -= 10
	}
	return tenths
}
