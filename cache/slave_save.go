package cache

import (
	"sync"
	"time"
)

// On a slave that votes from its disk, the goroutine that receives records also writes and syncs them. That saves
// waking the disk's writer, and one of two acks. But the slave receives nothing during such a save. So the disk's
// writer still does the saves if the disk is slow. And if one save takes long, as during a compaction, another
// goroutine takes over the stream.

const (
	// quickSync is the limit for a quick disk. The receiver saves only if the last sync has taken at most this long.
	quickSync = 3 * time.Millisecond
	// reliefDelay is how long the receiver's save may take before another goroutine takes over the stream.
	reliefDelay = 10 * time.Millisecond
	// maxSavedFrameBytes is the most that the receiver saves itself. If more has arrived at once, the receiver sends
	// an ack before the sync, so that the puts in those frames need not wait for the disks of all slaves.
	maxSavedFrameBytes = 2 << 10
)

// mayReceiverSave reports whether the receiving goroutine should save the new records. frameBytes is the total size of
// the frames that have brought them. The caller holds the mutex.
func (c *slave) mayReceiverSave(frameBytes int) bool {
	if frameBytes > maxSavedFrameBytes || !c.rule.votesFromDisk || !c.hasCaughtUp() {
		return false
	}
	return c.disk.lastError == "" && c.disk.syncsQuickly
}

// save writes and syncs the received records, which also acknowledges them, unless the disk's writer is busy. It
// reports whether this goroutine is still the stream's receiver afterwards.
func (r *receiver) save() (isStillReceiver bool) {
	d := r.cache.disk
	select {
	case <-d.turn:
		defer func() { d.turn <- struct{}{} }()
	default:
		d.wake.notify()
		return true
	}

	r.relief.begin()
	d.saveUnlessPaused()
	return r.relief.end()
}

// relief replaces a receiver whose save takes longer than reliefDelay. Only one save runs at a time.
type relief struct {
	takeOver func() // receives the stream in place of the goroutine that is saving

	mu       sync.Mutex // guards the fields below
	deadline time.Time  // when the present save becomes overdue; zero if none runs, or after takeOver
	timerSet bool       // a timer will call check; letting it expire is cheaper than stopping it
}

// begin notes that a save begins.
func (r *relief) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.deadline = time.Now().Add(reliefDelay)
	if !r.timerSet {
		r.timerSet = true
		time.AfterFunc(reliefDelay, r.check)
	}
}

// end notes that the save has ended, and reports whether that was before another goroutine took over.
func (r *relief) end() (isInTime bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	isInTime = !r.deadline.IsZero()
	r.deadline = time.Time{}
	return isInTime
}

// check calls takeOver if a save is overdue. If the timer was set for an earlier save, check sets it again.
func (r *relief) check() {
	r.mu.Lock()
	isSaving := !r.deadline.IsZero()
	if left := time.Until(r.deadline); isSaving && left > 0 {
		time.AfterFunc(left, r.check)
		r.mu.Unlock()
		return
	}

	r.timerSet = false
	r.deadline = time.Time{}
	r.mu.Unlock()

	if isSaving {
		r.takeOver()
	}
}
