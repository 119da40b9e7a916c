package cache

import (
	"io"
	"os"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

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
	v, ok := d.readPositionFile(intactFileName)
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
