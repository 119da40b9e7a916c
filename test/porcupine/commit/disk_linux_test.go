package commit

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

// disk is one directory without subdirectories. It knows which of its contents have been synced.
type disk struct {
	syncTime time.Duration // a sync takes between half of this and all of it

	mu      sync.Mutex // guards the fields below, and those of all files
	names   map[string]*file
	synced  map[string]*file // the names at the last sync of the directory
	off     chan struct{}    // not nil while the power is off; closed when the machine's processes are killed
	dropped int              // number of bytes that power cuts have dropped
}

type file struct {
	data     []byte // what a process reads
	synced   []byte
	pending  []change // the changes that turn synced into data
	settled  int      // number of changes that are no longer pending
	modified time.Time
}

// change is a write at an offset. Without data, it sets the file's size to the offset.
type change struct {
	offset int
	data   []byte
}

func (c change) apply(b []byte) []byte {
	end := c.offset + len(c.data)
	if end > len(b) {
		b = append(b, make([]byte, end-len(b))...)
	}
	if c.data == nil {
		return b[:end]
	}
	copy(b[c.offset:], c.data)
	return b
}

const sector = 512

// scatter applies a random share of those sectors of a write that lie within the file b. It returns how many bytes it
// has dropped.
func (c change) scatter(b []byte, share float64) (dropped int) {
	dropped = len(c.data)
	for at := c.offset; at < min(len(b), c.offset+len(c.data)); at += sector - at%sector {
		if rand.Float64() < share {
			dropped -= copy(b[at:min(len(b), at+sector-at%sector)], c.data[at-c.offset:])
		}
	}
	return dropped
}

// torn returns the first bytes of a write to a file of this size. A sector is overwritten wholly or not at all.
func (c change) torn(keep, size int) change {
	if end := c.offset + keep; end < size {
		keep = max(0, keep-end%sector)
	}
	return change{c.offset, c.data[:keep]}
}

func newDisk(syncTime time.Duration) *disk {
	return &disk{syncTime: syncTime, names: map[string]*file{}, synced: map[string]*file{}}
}

func (d *disk) change(f *file, c change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f.data = c.apply(f.data)
	f.pending = append(f.pending, c)
	f.modified = time.Now()
}

// syncFile makes those changes durable that the file had when the call began.
func (d *disk) syncFile(f *file) syscall.Errno {
	d.mu.Lock()
	upTo := f.settled + len(f.pending)
	d.mu.Unlock()
	return d.sync(func() {
		for ; f.settled < upTo; f.settled++ {
			f.synced = f.pending[0].apply(f.synced)
			f.pending = f.pending[1:]
		}
	})
}

func (d *disk) syncNames() syscall.Errno {
	return d.sync(func() { d.synced = maps.Clone(d.names) })
}

// sync waits as a disk does, and then calls store. While the power is off, it blocks until the caller is killed.
func (d *disk) sync(store func()) syscall.Errno {
	time.Sleep(d.syncTime/2 + rand.N(d.syncTime/2+1))
	d.mu.Lock()
	off := d.off
	if off == nil {
		store()
	}
	d.mu.Unlock()
	if off == nil {
		return 0
	}
	<-off
	return syscall.EIO
}

// powerOff keeps all syncs from completing. Call killed after the kill signal was sent, because a process cannot
// end during a sync.
func (d *disk) powerOff() (killed func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	off := make(chan struct{})
	d.off = off
	return func() { close(off) }
}

// powerOn drops what was not synced, except for the first bytes of each file: share says how many, from 0 to 1. A file
// with reserved room keeps that share of its unsynced sectors instead, whichever they are.
func (d *disk) powerOn(share float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.off = nil
	d.names = maps.Clone(d.synced)
	for _, f := range d.names {
		if bytes.HasSuffix(f.synced, make([]byte, sector)) {
			for _, c := range f.pending {
				d.dropped += c.scatter(f.synced, share)
			}
			f.settled += len(f.pending)
			f.pending = nil
		}
		unsynced := 0
		for _, c := range f.pending {
			unsynced += len(c.data)
		}
		keep := int(share * float64(unsynced))
		d.dropped += unsynced - keep
		for _, c := range f.pending {
			if keep == 0 {
				break
			}
			if keep < len(c.data) {
				f.synced = c.torn(keep, len(f.synced)).apply(f.synced)
				break
			}
			keep -= len(c.data)
			f.synced = c.apply(f.synced)
		}
		f.settled += len(f.pending)
		f.pending = nil
		f.data = slices.Clone(f.synced)
	}
}

// remove deletes a file for good. It returns false if there is none.
func (d *disk) remove(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	found := d.names[name] != nil
	delete(d.names, name)
	delete(d.synced, name)
	return found
}

// damage inverts one synced byte in the first half of a file: place says which, from 0 to 1. Damage at the very end
// could not be distinguished from an unfinished write. It returns false if the file has no synced data.
func (d *disk) damage(name string, place float64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[name]
	if f == nil || len(f.synced) == 0 {
		return false
	}
	used := len(bytes.TrimRight(f.synced, "\x00")) // the file may be allocated in advance
	at := int(place * float64(used/2))
	f.synced[at] ^= 0xff
	if at < len(f.data) {
		f.data[at] ^= 0xff
	}
	return true
}

func TestPowerCutDropsWhatWasNotSynced(t *testing.T) {
	for share, want := range map[float64]string{0: "synced", 0.5: "synced12", 1: "synced1234"} {
		d := newDisk(0)
		f := &file{}
		d.names["old"] = f
		d.change(f, change{0, []byte("synced")})
		_ = d.syncFile(f)
		_ = d.syncNames()
		d.change(f, change{6, []byte("1234")})
		d.names = map[string]*file{"new": f}
		d.powerOff()()
		if d.syncFile(f) == 0 || d.syncNames() == 0 {
			t.Error("a sync succeeded without power")
		}
		d.powerOn(share)
		if len(d.names) != 1 || d.names["old"] != f || string(f.data) != want {
			t.Errorf("share %v: the disk has %v with %q, want old with %q", share, d.names, f.data, want)
		}
	}
}

func TestPowerCutLeavesHolesInReservedRoom(t *testing.T) {
	d, f := newDisk(0), &file{}
	d.names["log"] = f
	_ = (&fileNode{disk: d, file: f}).Allocate(t.Context(), nil, 0, 200*sector, 0)
	_ = d.syncFile(f)
	_ = d.syncNames()
	d.change(f, change{0, bytes.Repeat([]byte("x"), 100*sector)})
	d.powerOn(0.5)
	if len(f.data) != 200*sector || !bytes.Contains(f.data, []byte("\x00x")) {
		t.Errorf("the file has %d bytes, want all that were reserved, and data after a hole", len(f.data))
	}
}
