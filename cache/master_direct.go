package cache

import "github.com/interlok-ha/interlok-ha/cache/internal/frame"

// Waking a goroutine takes about as long as sending a small frame. So a lone caller that is about to wait for a commit
// sends its records itself, and does not wake the senders. The caller never waits for a socket, and leaves the sync to
// the disk's writer, so that neither a frozen slave nor a hanging disk can block it.

// maxDirectBytes is the most that a caller sends itself. Larger frames are left to the senders, which encrypt and copy
// them in parallel.
const maxDirectBytes = 8 << 10

// directFrame is a frame that a caller sends. That caller holds the follower's sendMu.
type directFrame struct {
	to  *follower
	out outFrame
}

// unlockAndSend passes the new records to the slaves and the disk, as wakeReaders does, but sends small frames itself.
// The caller is about to wait for a commit. It holds the mutex, which unlockAndSend releases.
func (c *master) unlockAndSend() {
	c.deferredWake.pending = false

	frames := make([]directFrame, 0, 4)
	for f := range c.followers {
		f.stopCollecting()
		if f.takesDirectFrame() && f.sendMu.TryLock() {
			frames = append(frames, directFrame{f, f.nextDirectFrame()})
		}
	}

	c.wakeSenders()
	wakesDisk := c.isSyncDue()
	c.mu.Unlock()

	for i := range frames {
		frames[i].send()
	}
	if wakesDisk { // The disk comes last, because a slave's ack takes longer than the local sync.
		c.disk.wake.notify()
	}
}

// takesDirectFrame reports whether a caller should send the next frame itself. The sender has to be asleep and due to
// be woken, and the slave has to have acknowledged all earlier records. If several callers wait, the sender is quicker,
// because it collects their records in one frame.
func (f *follower) takesDirectFrame() bool {
	c := f.cache
	isOpenAndInSync := f.inSync && !f.closed
	if !f.senderSleeps || !isOpenAndInSync || c.quorum.hadSeveralWaiters {
		return false
	}

	total := f.sourceCopy.log.AppendedBytes()
	unsent := total - f.cursor.BytesRead()
	isDue := f.wakeAtBytes <= total
	isSmall := unsent > 0 && unsent <= maxDirectBytes
	return isDue && isSmall && f.Acked == f.cursor.LastRead()
}

// nextDirectFrame returns the frame that a caller sends itself. It wakes the sender only if there is no such frame, or
// if a ping has to follow it.
func (f *follower) nextDirectFrame() outFrame {
	c := f.cache
	out := f.nextFrame(false, true)
	if out.kind == 0 || f.needsCommitPing() {
		f.wakeSender()
	}
	if out.kind != 0 {
		f.expectAck()
	}
	if f.pingsRarely { // A ping has to bring the slave the new commit point.
		f.pingsRarely = false
		f.schedulePing(out.kind)
	}

	// Any record that this frame lacks wakes the sender.
	f.wakeAtBytes = f.cursor.BytesRead() + 1
	c.wakeAtBytes = min(c.wakeAtBytes, f.wakeAtBytes)
	return out
}

// send writes the frame, and releases sendMu. If the socket is full or broken, the sender writes the rest.
func (d *directFrame) send() {
	f := d.to
	defer f.sendMu.Unlock()
	if d.out.kind != frame.Live {
		return
	}

	if header, body := f.encode(&d.out); !f.conn.TryWriteBoth(header, body) {
		f.wake.notify()
	}
}
