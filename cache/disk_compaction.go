package cache

import (
	"context"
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
	measureInterval  = time.Second    // the free room is measured this often, and after each maxReserve bytes of log
	compactionMargin = 4 * maxReserve // room for the log that is written during a compaction
)

// compaction has the facts that decide when the next compaction begins. Only the disk's writer uses it.
type compaction struct {
	measureAt    time.Duration // when the free room is measured next
	measuredSize int64         // size of cache.copy at the last measurement
	freeKnown    bool          // the system reports the free room of the volume
	freeBytes    int64         // free room at the last measurement
	snapshotSize int64         // about how many bytes a snapshot would have taken then
	failure      error         // why the last compaction has failed; nil: it has not
	retryAt      time.Duration // when a failed compaction is tried again
	retryPause   time.Duration // doubles with each failure
}

// errLogFull means that a frame did not fit on the volume, and that cache.copy can be continued once there is room.
var errLogFull = errors.New("the volume is full")

// warnBelowBytes returns the free room below which the status warns.
func (p *compaction) warnBelowBytes() int64 {
	return p.snapshotSize + p.snapshotSize/4 + 2*compactionMargin
}

// measureRoom measures the room for the next compaction, and notices if cache.copy was deleted.
func (d *disk) measureRoom() {
	c, p := d.c, &d.compaction
	recent := c.uptime() < p.measureAt && d.size < p.measuredSize+maxReserve
	if recent || c.cfg.Unkept {
		return
	}
	p.measureAt, p.measuredSize = c.uptime()+measureInterval, d.size
	if _, err := os.Stat(filepath.Join(d.dir, copyFileName)); d.size > 0 && errors.Is(err, fs.ErrNotExist) {
		d.noteDamage(err)
	}
	p.freeBytes, p.freeKnown = d.freeRoom(d.dir)
	c.mu.Lock()
	defer c.mu.Unlock()
	const remedy = "the file grows until the volume is full: make room there, or remove entries"
	switch p.snapshotSize = c.local.snapshotSize(); {
	case p.freeKnown && p.freeBytes < p.warnBelowBytes():
		d.warning = fmt.Sprintf("%s has %d MiB free, and needs %d MiB to compact the cache's file; %s",
			d.dir, p.freeBytes>>20, p.warnBelowBytes()>>20+1, remedy)
	case p.failure != nil:
		d.warning = fmt.Sprintf("the cache's file cannot be compacted (%v); %s", p.failure, remedy)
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
		return d.c.uptime() >= p.retryAt && p.snapshotFits()
	case p.freeKnown && p.freeBytes < p.warnBelowBytes()+compactionMargin:
		return p.snapshotFits() && p.measuredSize-p.snapshotSize > p.snapshotSize/4 && log > maxReserve
	}
	return log > max(d.snapshotBytes, compactAfterBytes)
}

func (p *compaction) snapshotFits() bool { return !p.freeKnown || p.freeBytes > p.snapshotSize }

// abandonNextOnError handles the result of an operation on cache.next. After an error it gives the compaction up, and
// returns that error only if there is no cache.copy to go on with.
func (d *disk) abandonNextOnError(err error) error {
	if err == nil || d.size == 0 {
		return err
	}
	if d.nextFile != nil {
		_ = d.nextFile.Close()
		_ = os.Remove(d.nextFile.Name())
	}
	d.nextFile, d.logReader.snapshot = nil, nil
	p := &d.compaction
	p.retryPause = min(max(minDiskRetry, 2*p.retryPause), maxDiskRetry)
	p.failure, p.retryAt, p.measureAt = err, d.c.uptime()+p.retryPause, 0
	d.c.emit(Event{Type: EventDisk, Detail: "the file stays in use, but could not be compacted: " + err.Error()})
	return nil
}

// undoFailedWrite handles a failed write to cache.copy. If only room was lacking, it removes the part of the frame that
// was written, and returns errLogFull. A new file would need far more room than the next frame does.
func (d *disk) undoFailedWrite(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	d.reservedSize = 0
	if _, failed := d.file.Seek(d.size, io.SeekStart); failed != nil || d.file.Truncate(d.size) != nil {
		return err
	}
	return fmt.Errorf("%w: %w", errLogFull, err)
}

// A snapshot is complete only together with the records that are written meanwhile, and the disk reads those from the
// log in memory. So a master makes its writers wait before they overtake the disk. A slave cannot do that without
// falling out of sync. If the disk is overtaken all the same, it begins the snapshot anew, and the status warns.

// compactionPatience is how long writers wait for a disk that makes no progress. No write waits longer than that.
const compactionPatience = 5 * time.Second

const overtakenWarning = "the disk is too slow for the rate of changes, so the copy of the cache on it is out of " +
	"date: write less, or move failover.state.dir to a faster disk"

// snapshotProgress is what writers and the status need to know of a snapshot that goes to the disk.
type snapshotProgress struct {
	reader     *follower     // reads the log for the snapshot; nil: no snapshot is being written
	advancedAt time.Duration // when the disk began to write its present frame
	overtaken  bool          // the log in memory has dropped records that a snapshot needed, and none is complete since
}

// noteSnapshotProgress wakes the writers that wait for the disk. reader is nil if they need not wait any more. The
// caller holds the cache's mutex.
func (d *disk) noteSnapshotProgress(reader *follower) {
	if p := &d.progress; reader != nil || p.reader != nil {
		p.reader, p.advancedAt = reader, d.c.uptime()
		d.c.roomFreed.broadcast()
	}
}

// outrunsCompaction reports whether this master's disk writes a snapshot, and lags by three quarters of the log in
// memory.
func (c *master) outrunsCompaction() bool {
	if c.disk == nil || c.disk.progress.reader == nil {
		return false
	}
	reader, log := c.disk.progress.reader, &c.local.log
	return c.writable && reader.source == c.local && log.memoryAfter(&reader.cursor) > log.limit/4*3
}

// awaitCompaction waits while outrunsCompaction is true, but not beyond compactionPatience or the end of ctx. The
// caller holds the mutex, which is released meanwhile.
func (c *master) awaitCompaction(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.disk.progress.advancedAt+compactionPatience-c.uptime())
	defer cancel()
	for ctx.Err() == nil && c.outrunsCompaction() {
		_ = c.awaitCondition(ctx, &c.roomFreed) // the loop checks ctx
	}
}
