package announce

// Copy says what the sender's copy of the cache proves about committed records, see PROTOCOL.md §6.9. It is zero in
// the packets of an instance without a quorum. Its section has these fields:
//
//	| flags 1 | sole: node 4, mark 2 |
type Copy struct {
	Flags CopyFlags
	// Sole names a master that may have committed records which no other machine has. The sender keeps no copy of the
	// cache, and has let its votes count for that master's copy. Sole is zero if there is no such master.
	Sole Machine
}

// CopyFlags are yes-or-no facts about the sender's copy of the cache.
type CopyFlags uint8

// The following constants are the flags of a [Copy].
const (
	CopyCommits CopyFlags = 1 << iota // the sender commits by a quorum of voters; otherwise it sets only CopyRelied
	CopyIntact                        // the sender has lost no record that was committed with the help of its votes
	CopyDurable                       // the sender's votes count only for records that are on its disk
	CopyNone                          // the sender keeps no copy, so it can lend its votes to the master's copy
	CopyBorrow                        // the sender is master, and requests the votes of the voters without a copy
	CopyReturn                        // the sender is master, and returns those votes
	CopyRelied                        // callers may have waited for commits in the sender's asynchronous cache
)

// Has reports whether f contains all flags of g.
func (f CopyFlags) Has(g CopyFlags) bool { return f&g == g }

// Set adds the flags g to f if cond is true.
func (f *CopyFlags) Set(cond bool, g CopyFlags) { set(f, cond, g) }
