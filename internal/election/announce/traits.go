package announce

// Traits is a second set of flags, in addition to Flags. They describe a packet or its sender. The first
// release of interlok-ha does not send them.
type Traits uint8

// The following constants are the traits, see PROTOCOL.md §1.3.
const (
	_            Traits = 1 << iota // ignored
	TraitLone                       // the sender or its master was cut off when it became master (§5)
	TraitAsks                       // the sender misses its master, or is master and misses all; peers should answer
	_                               // ignored
	TraitVoters                     // the packet has the list of voters that the sender has stored
	TraitCause                      // the packet has the field Cause
	TraitReasons                    // the packet has the field Reasons

	TraitSections // the packet ends with sections, such as the field Copy
)

// Has reports whether t contains all traits of u.
func (t Traits) Has(u Traits) bool { return t&u == u }

// Set adds the traits u to t if cond is true.
func (t *Traits) Set(cond bool, u Traits) { set(t, cond, u) }
