package cache

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/timing"
)

// The fields of a backup by offset and size in bytes, big endian (PROTOCOL.md §10.10):
//
//	 0  8  backupMagic
//	 8 56  the fields of BackupHeader, 8 bytes each
//	64  …  a frame.Welcome with the names of the caches, any number of frame.Snapshot, and a frame.Snapped
//
// The body of the last frame is the SHA-256 of the first 64 bytes and of the bodies of all other frames.
const backupMagic = "ILHBACK1" // the last digit is the version of the format

// BackupHeader describes a backup.
type BackupHeader struct {
	Generation uint64 // of the cluster's fencing tokens
	Pos        Pos
	UnixMilli  int64 // when the backup was taken
	Entries    int64
	Bytes      int64 // size of the entries in the file
	Memory     int64 // size of the entries in a cache
}

// ErrNotInSync says that a copy may lack committed entries, or cannot show that its own are committed.
var ErrNotInSync = errors.New("cache: this copy is not in sync")

// commitPatience is how long a backup waits for the commit of its position. It allows for several slow syncs.
const commitPatience = 20 * time.Second

// Backup writes all caches to w as they are at one position of the log, without the diverged entries. With
// Config.Quorum that position is committed. Writes go on meanwhile. Unless this instance is master or a slave in sync,
// Backup writes nothing and returns [ErrNotInSync].
func (c *Cache) Backup(ctx context.Context, w io.Writer, generation uint64) error {
	if !c.hasCurrentCopy() {
		return ErrNotInSync
	}
	c.mu.Lock()
	im := c.openImage()
	c.mu.Unlock()
	defer im.close()
	h := BackupHeader{Generation: generation, Pos: Pos{Epoch: im.term.Epoch, N: im.last}}
	h.UnixMilli = time.Now().UnixMilli()
	if err := im.awaitCommit(ctx); err != nil {
		return err
	}
	return im.writeBackup(w, h)
}

// hasCurrentCopy reports whether this instance is master, or a slave in sync.
func (c *Cache) hasCurrentCopy() bool {
	s := c.Status()
	if s.Master {
		return c.hasLease()
	}
	f := s.Following
	return f.Connected && !f.NoCopy && c.CaughtUp() && (f.InStep || c.cfg.Follower)
}

// awaitCommit polls, because a slave learns the commit point only from pings.
func (im *image) awaitCommit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitPatience)
	defer cancel()
	for c := im.c; c.cfg.Quorum; timing.Sleep(ctx, nil, 10*time.Millisecond) {
		_ = c.Held(ctx, Pos{Epoch: im.term.Epoch, N: im.last}) // a master borrows votes only for a caller that waits
		c.mu.Lock()
		committed := c.local.committed >= im.last && c.local.termAt(im.last) == im.term
		c.mu.Unlock()
		if committed {
			break
		}
		if ctx.Err() != nil || !c.hasCurrentCopy() {
			return fmt.Errorf("%w: its last entries are not committed", ErrNotInSync)
		}
	}
	return nil
}

func (im *image) writeBackup(w io.Writer, h BackupHeader) error {
	names := welcome{snapshot: true, now: im.now}
	for i := range im.tables {
		t := &im.tables[i]
		names.index = append(names.index, t.declared)
		t.entries = slices.DeleteFunc(t.entries, func(e *entry) bool { return e.n == 0 }) // they are not replicated
		for _, e := range t.entries {
			h.Entries++
			h.Bytes += 8 + recordHeader + int64(e.keySize) + int64(e.size)
			h.Memory += entryMemory(int(e.keySize), int(e.size))
		}
	}
	sum := sha256.New()
	head, _ := binary.Append([]byte(backupMagic), binary.BigEndian, h) // all fields have a fixed size
	_, err := io.MultiWriter(sum, w).Write(head)
	send := func(kind frame.Kind, body []byte) {
		if sum.Write(body); err == nil {
			err = writeFrame(w, kind, body)
		}
	}
	send(frame.Welcome, names.marshal())
	var b []byte
	for i, t := range im.tables {
		for e := range t.drain {
			rec := record{op: OpPut, cache: uint8(i), created: e.created, key: bytesOf(e.key()), value: e.value()}
			rec.flags = boolByte(e.inFlight) * flagInFlight
			if len(b) > 0 && len(b)+8+rec.size() > segmentSize {
				send(frame.Snapshot, b)
				b = b[:0]
			}
			if err != nil {
				return err
			}
			b = rec.append(binary.BigEndian.AppendUint64(b, e.n))
		}
	}
	if len(b) > 0 {
		send(frame.Snapshot, b)
	}
	send(frame.Snapped, sum.Sum(nil))
	return err
}

// writeFrame writes a frame without copying its body.
func writeFrame(w io.Writer, kind frame.Kind, body []byte) error {
	var header [frame.HeaderSize]byte
	frame.PutHeader(header[:], kind, body)
	_, err := w.Write(header[:])
	if err == nil {
		_, err = w.Write(body)
	}
	return err
}
