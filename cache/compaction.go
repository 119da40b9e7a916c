package cache

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Compaction needs room for a second copy of the entries. It begins early if the log is about to take that room, and
// not at all without it. Whatever happens to cache.next, cache.copy stays in use.

const (
	surveyEvery = time.Second     // the volume is looked at this often, and after each diskReserve bytes of log
	diskMargin  = 4 * diskReserve // room for the log that is written during a compaction
)

// compaction is what decides when the next one begins. Only the disk's writer uses it.
type compaction struct {
	surveyAt   time.Duration // when the next survey is due
	surveyed   int64         // size of cache.copy at the last one
	free, need int64         // bytes that the volume has left, and that a snapshot takes
	measured   bool          // free is known
	failure    error         // of the last attempt
	tryAt      time.Duration
	pause      time.Duration
}

// errLogFull means that a frame did not fit on the volume, and that cache.copy can be continued once there is room.
var errLogFull = errors.New("the volume is full")

// wanted returns the free room below which the status warns.
func (p *compaction) wanted() int64 { return p.need + p.need/4 + 2*diskMargin }

// snapshotSize returns about how many bytes a snapshot of this copy takes.
func (r *replica) snapshotSize() (size int64) {
	for _, t := range r.tables {
		size += t.bytes + int64(t.len())*(8+recordHeader) + t.orphanMemory
	}
	return size
}

// survey measures the room for the next compaction, and notices if cache.copy was deleted.
func (d *disk) survey() {
	c, p := d.c, &d.compaction
	recent := c.uptime() < p.surveyAt && d.size < p.surveyed+diskReserve
	if recent || c.cfg.Unkept {
		return
	}
	p.surveyAt, p.surveyed = c.uptime()+surveyEvery, d.size
	if _, err := os.Stat(filepath.Join(d.dir, diskName)); d.size > 0 && errors.Is(err, fs.ErrNotExist) {
		d.noteDamage(err)
	}
	p.free, p.measured = d.freeRoom(d.dir)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch p.need = c.local.snapshotSize(); {
	case p.measured && p.free < p.wanted():
		d.warning = fmt.Sprintf("%s has %d MiB free, and needs %d MiB to compact the cache's file",
			d.dir, p.free>>20, p.wanted()>>20+1)
	case p.failure != nil:
		d.warning = fmt.Sprintf("the cache's file cannot be compacted (%v)", p.failure)
	default:
		d.warning = ""
	}
}

// compactionDue reports whether a compaction is to begin now.
func (d *disk) compactionDue() bool {
	p := &d.compaction
	log := d.size - d.snapshotBytes
	switch {
	case p.failure != nil:
		return d.c.uptime() >= p.tryAt && p.fits()
	case p.measured && p.free < p.wanted()+diskMargin:
		return p.fits() && p.surveyed-p.need > p.need/4 && log > diskReserve
	}
	return log > max(d.snapshotBytes, diskLog)
}

func (p *compaction) fits() bool { return !p.measured || p.free > p.need }

// abandonNext handles the result of an operation on cache.next. After an error it gives the compaction up, and
// returns that error only if there is no cache.copy to go on with.
func (d *disk) abandonNext(err error) error {
	if err == nil || d.size == 0 {
		return err
	}
	if d.next != nil {
		_ = d.next.Close()
		_ = os.Remove(d.next.Name())
	}
	d.next, d.logReader.snapshot = nil, nil
	p := &d.compaction
	p.pause = min(max(diskRetry, 2*p.pause), diskRetryMost)
	p.failure, p.tryAt, p.surveyAt = err, d.c.uptime()+p.pause, 0
	d.c.emit(Event{Type: EventDisk, Detail: "the file stays in use, but could not be compacted: " + err.Error()})
	return nil
}

// undoWrite handles a failed write to cache.copy. If only room was lacking, it removes the part of the frame that was
// written, and returns errLogFull. A new file would need far more room than the next frame does.
func (d *disk) undoWrite(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	d.reserved = 0
	if _, failed := d.file.Seek(d.size, io.SeekStart); failed != nil || d.file.Truncate(d.size) != nil {
		return err
	}
	return fmt.Errorf("%w: %w", errLogFull, err)
}
