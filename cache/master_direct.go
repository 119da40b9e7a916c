package cache

import "github.com/interlok-ha/interlok-ha/cache/internal/frame"

// Waking a goroutine takes about as long as sending a small frame. So a lone caller that is about to wait for a commit
// sends its records itself, in place of the senders that it would wake. It never waits for a socket, and leaves the
// sync to the disk's writer, so that neither a frozen slave nor a hanging disk can block it.

// maxDirectBytes limits the records that a caller sends itself. The senders encrypt and copy more in parallel.
const maxDirectBytes = 8 << 10

// directFrame is a frame that a caller sends. That caller holds the follower's sendMu.
type directFrame struct {
	to  *follower
	out outFrame
}

// unlockAndSend is wakeReaders for a caller that is about to wait for a commit. The caller holds the mutex, which
// unlockAndSend releases.
func (c *master) unlockAndSend() {
	c.deferredWake.pending = false

	frames := make([]directFrame, 0, 4)
	for f := range c.followers {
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
	if wakesDisk { // The disk comes last, because the way through a slave is longer.
		c.disk.wake.notify()
	}
}

// takesDirectFrame reports whether a caller should send the next frame. The sender has to be asleep and due to be
// woken, and the slave has to have acknowledged all earlier records. Several callers are better served by the sender,
// which collects their records in one frame.
func (f *follower) takesDirectFrame() bool {
	c := f.cache
	if !f.senderSleeps || !f.inSync || f.closed || c.quorum.hadSeveralWaiters {
		return false
	}

	total := f.sourceCopy.log.AppendedBytes()
	unsent := total - f.cursor.BytesRead()
	isDue := f.wakeAtBytes <= total
	isSmall := unsent > 0 && unsent <= maxDirectBytes
	return isDue && isSmall && f.Acked == f.cursor.LastRead()
}

// nextDirectFrame is nextFrame for a caller. The sender sleeps on if the frame leaves nothing for it to do.
func (f *follower) nextDirectFrame() outFrame {
	c := f.cache
	out := f.nextFrame(false, true)
	if out.kind == 0 || f.needsCommitPing() {
		f.wakeSender()
	}
	if out.kind != 0 && f.unackedSince == 0 {
		f.unackedSince = c.uptime()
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
