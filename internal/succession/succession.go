// Package succession has the inputs by which an instance informs its election about hand-overs and fences. They are
// not in package election, so that they are no part of the public API.
package succession

// Abandoned reports that the caller of a switchover no longer waits for its outcome. The hand-over goes on, but an
// order for another successor may replace it.
type Abandoned struct {
	// To is the instance id of the requested successor.
	To [16]byte
}

// Target has the arguments of a fence command.
type Target struct{ Name, Address string }

// FenceBegan reports that a fence command runs, and may switch its target off at any moment.
type FenceBegan Target

// FenceEnded reports that the command of one FenceBegan has ended.
type FenceEnded Target
