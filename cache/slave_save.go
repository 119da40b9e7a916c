package cache

import (
	"sync"
	"time"
)

// On a slave that votes from its disk, the goroutine that has received records also writes and syncs them, which saves
// waking the disk's writer, and one of two acks. Nothing is received meanwhile. So the writer keeps that work if the
// disk is slow, and another goroutine takes over the stream if a save takes long, as during a compaction.

const (
	// quickSync is the longest time that the last sync may have taken, if the receiver is to make the next one.
	quickSync = time.Millisecond
	// reliefDelay is how long the stream waits for a save of the receiver.
	reliefDelay = 10 * time.Millisecond
)

// mayReceiverSave reports whether the receiving goroutine should save new records. The caller holds the mutex.
func (c *slave) mayReceiverSave() bool {
	return c.cfg.votesFromDisk() && c.hasCaughtUp() && c.disk.lastError == "" && c.disk.syncsQuickly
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
	takeOver func() // continues to receive

	mu       sync.Mutex // guards the fields below
	deadline time.Time  // when the present save is too late; zero if none runs, or if it has been replaced
	timerSet bool       // a timer will call check; it is never stopped, which is cheaper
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

// check takes over if a save is too late. If the timer was set for an earlier save, it sets the timer again.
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
