package folder

import "sync/atomic"

// backlog is what the scanner and the worker share about the waiting files.
type backlog struct {
	// offered counts the files in the folder "in" that may be read, and unfinished those that precede them.
	offered, unfinished atomic.Int64
	// isBlocked says that the first unfinished file has failed, and will be tried again.
	isBlocked atomic.Bool
	// returns counts the batches that were moved back to the folder "in". The returned files have to be delivered
	// first, so each return invalidates the offers that the scanner has made before.
	returns atomic.Int64
}

// heldUp returns how many files wait behind a failing one.
func (b *backlog) heldUp() int {
	unfinished := b.unfinished.Load()
	if unfinished == 0 || !b.isBlocked.Load() {
		return 0
	}
	return int(b.offered.Load() + unfinished - 1)
}
