package cache

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// Compaction needs room for a second copy of the entries. It begins early if the log is about to take that room, and
// not at all without it. Whatever happens to cache.next, cache.copy stays in use.

const (
	measureInterval  = time.Second    // the volume is looked at this often, and after each maxReserve bytes of log
	compactionMargin = 4 * maxReserve // room for the log that is written during a compaction
)

// compaction is what decides when the next one begins. Only the disk's writer uses it.
type compaction struct {
	measureAt               time.Duration // when the next survey is due
	measuredSize            int64         // size of cache.copy at the last one
	freeBytes, snapshotSize int64         // bytes that the volume has left, and that a snapshot takes
	freeKnown               bool          // free is known
	failure                 error         // of the last attempt
	retryAt                 time.Duration
	retryPause              time.Duration
}

// errLogFull means that a frame did not fit on the volume, and that cache.copy can be continued once there is room.
var errLogFull = errors.New("the volume is full")

// wantedRoom returns the free room below which the status warns.
func (p *compaction) wantedRoom() int64 {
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
	switch p.snapshotSize = c.local.snapshotSize(); {
	case p.freeKnown && p.freeBytes < p.wantedRoom():
		d.warning = fmt.Sprintf("%s has %d MiB free, and needs %d MiB to compact the cache's file",
			d.dir, p.freeBytes>>20, p.wantedRoom()>>20+1)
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
		return d.c.uptime() >= p.retryAt && p.snapshotFits()
	case p.freeKnown && p.freeBytes < p.wantedRoom()+compactionMargin:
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
	if d.next != nil {
		_ = d.next.Close()
		_ = os.Remove(d.next.Name())
	}
	d.next, d.logReader.snapshot = nil, nil
	p := &d.compaction
	p.retryPause = min(max(minDiskRetry, 2*p.retryPause), maxDiskRetry)
	p.failure, p.retryAt, p.measureAt = err, d.c.uptime()+p.retryPause, 0
	d.c.emit(Event{Type: EventDisk, Detail: "the file stays in use, but could not be compacted: " + err.Error()})
	return nil
}

// undoFailedWrite handles a failed write to cache.copy. If only room was lacking, it removes the part of the frame that was
// written, and returns errLogFull. A new file would need far more room than the next frame does.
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

// A durable instance reserves room at the end of cache.copy, because a sync is quicker if the size of the file stays
// the same. The price is that a power cut can leave any sectors of the last frame unwritten, and not only its end.

const (
	// Room is reserved for framesReserved frames of the present size, and at least minReserve and at most maxReserve
	// bytes. A commit waits while that room is written, and a whole MiB would take as long as eight small commits.
	framesReserved = 128
	minReserve     = 64 << 10
	maxReserve     = 1 << 20

	sectorSize = 512
)

// zeros is one page, because the kernel may treat all pages of a larger write as dirty when one of them is.
var zeros [4 << 10]byte

// reserveFor makes room for a frame of the given size.
func (d *disk) reserveFor(size int) {
	if end := d.size + int64(size); d.c.cfg.Durable && end > d.reservedSize {
		d.reservedSize = end + min(max(minReserve, framesReserved*int64(size)), maxReserve)
		reserve(d.file, d.size, d.reservedSize-d.size)
		// Room that is only allocated changes the file's extents at its first write, and the sync waits for that.
		// Large frames gain less than it costs to write the room twice.
		for at := end; at < d.reservedSize && size < minReserve; at += int64(len(zeros)) {
			if _, err := d.file.WriteAt(zeros[:], at); err != nil {
				break // this only makes later syncs slower
			}
		}
	}
}

// isTornInReserve reports whether a copy that can be read up to the position loaded, and to the file offset at, ends
// with a frame that a power cut has hit in reserved room. Such a frame was never acknowledged.
func (d *disk) isTornInReserve(file *os.File, at int64, loaded Pos) bool {
	v, ok := d.readMark(intactName)
	if !ok || !v.Durable || loaded.Less(v.Pos) {
		return false
	}
	const longest = frame.HeaderSize + maxFrame
	rest, err := io.ReadAll(io.NewSectionReader(file, at, longest+maxReserve+1))
	if err != nil || len(rest) > longest+maxReserve {
		return false
	}
	notZero := func(b byte) bool { return b != 0 }
	for len(rest) > 0 && rest[len(rest)-1] == 0 {
		rest = rest[:len(rest)-1]
	}
	if len(rest) > longest {
		return false
	}
	for n := int(sectorSize - at%sectorSize); n < len(rest); n = sectorSize {
		if !slices.ContainsFunc(rest[:n], notZero) {
			return true // this sector was not written, and a later one was
		}
		rest = rest[n:]
	}
	return false
}
