package cache

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// A copy is intact if it has every record that its instance has acknowledged in a way that counts for a commit.
// Only such a copy proves to a new master that nothing is missing. A copy becomes intact by catching up with a
// master. After a restart it is intact only if the file "intact" says so. See PROTOCOL.md §10.8.

// Integrity says what this copy proves about committed records.
type Integrity struct {
	Intact  bool // this copy has all that was committed with this instance's votes
	Durable bool // Config.Durable is set; after Config.Downgraded, only once this copy is intact on disk
	None    bool // this instance keeps no copy, because of Config.NoCopy or for lack of memory
	Relied  bool // no cache is synchronous, but callers may have waited for commits, now or before a restart
	// Fault says why a copy with Config.Durable cannot be written, so that its votes count for no further record.
	Fault string
	// Concluded is true if this copy has the whole log of a master that ended with [Cache.Conclude].
	Concluded bool
}

// Integrity returns what this copy proves about committed records.
func (c *Cache) Integrity() Integrity {
	c.mu.Lock()
	defer c.mu.Unlock()
	is := Integrity{Intact: c.intact, None: c.cfg.NoCopy || c.outOfMemory && !c.isMaster}
	is.Relied = c.relied.noted.Load() && !c.synchronous
	is.Concluded = c.local.concluded()
	if c.cfg.Durable {
		is.Durable = c.disk.markedDurable || !c.cfg.Downgraded
		is.Fault = c.disk.lastError
	}
	return is
}

// becomeIntact notes that this copy has all records that are committed.
func (c *storage) becomeIntact() {
	if c.intact {
		return
	}
	c.intact = true
	c.intactFrom = c.local.log.last
	if c.cfg.Durable {
		c.disk.wake.notify()
	}
}

const (
	intactName = "intact"
	markMagic  = "ILHINTA1" // the last digit is the version of the format
)

// posMark is the content of the file "intact", which a CRC-32 follows.
type posMark struct {
	Magic [8]byte
	// Durable is true if the instance acknowledged only what was on its disk. Then cache.copy is intact if it reaches
	// Pos. Otherwise the instance has stopped gracefully, and cache.copy ends at Pos.
	Durable bool
	Pos     Pos
}

func (v posMark) marshal() []byte {
	v.Magic = [8]byte([]byte(markMagic))
	b := append(v.Magic[:], boolByte(v.Durable))
	b = binary.BigEndian.AppendUint64(b, v.Pos.Epoch)
	b = binary.BigEndian.AppendUint64(b, v.Pos.N)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// readMark reads the file "intact" or "committed". One that is missing or damaged vouches for nothing.
func (d *disk) readMark(name string) (v posMark, ok bool) {
	b, _, err := smallfile.Read(filepath.Join(d.dir, name))
	if err == nil {
		_, err = binary.Decode(b, binary.BigEndian, &v)
	}
	ok = err == nil && bytes.Equal(b, v.marshal())
	return v, ok
}

// checkIntactMark decides whether the copy that was loaded without loss is intact. The position is zero if there is no
// such copy.
func (d *disk) checkIntactMark(loaded Pos) {
	v, ok := d.readMark(intactName)
	if _, err := os.Lstat(filepath.Join(d.dir, intactName)); !ok && err == nil {
		d.c.emit(Event{Type: EventDisk, Detail: "the file " + intactName + " is damaged, so this copy does not " +
			"count in elections until it has caught up with a master"})
	}
	ok = ok && !d.c.cfg.Downgraded
	d.markedDurable = ok && v.Durable
	reaches := loaded == v.Pos || v.Durable && v.Pos.Less(loaded)
	d.c.intact = ok && reaches
	if d.markedDurable && !reaches {
		d.c.emit(Event{Type: EventDisk, Detail: "the copy on disk lacks records that this instance has " +
			"acknowledged, so it does not count in elections until it has caught up with a master"})
	}
}

// removeIntactMark removes the file "intact", because this instance is about to acknowledge records that are not on
// its disk.
func (d *disk) removeIntactMark() error {
	name := filepath.Join(d.dir, intactName)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(os.Remove(name), syncDir(d.dir))
}

// writeIntactMark brings the file "intact" up to date. With Config.Durable it is called after each sync, and otherwise only
// when the instance stops. Only the first write is synced. A later one that is lost leaves an earlier position, with
// which a file that was cut short may go unnoticed.
func (d *disk) writeIntactMark() (err error) {
	c := d.c
	c.mu.Lock()
	need := c.intactFrom
	if !c.cfg.Durable {
		need = c.local.log.last
	}
	n := c.storedHere()
	v := posMark{Durable: c.cfg.Durable, Pos: Pos{Epoch: c.local.termAt(n).Epoch, N: n}}
	due := c.intact && n >= max(1, need) && v != d.intactMark
	c.mu.Unlock()
	if !due {
		return nil
	}
	first := d.intactFile == nil
	if first {
		d.intactFile, err = os.OpenFile(filepath.Join(d.dir, intactName), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
	}
	b := v.marshal()
	if _, err = d.intactFile.WriteAt(b, 0); err == nil && first {
		err = cmp.Or(d.intactFile.Truncate(int64(len(b))), d.intactFile.Sync(), syncDir(d.dir))
		c.mu.Lock()
		d.markedDurable = d.markedDurable || err == nil
		c.mu.Unlock()
	}
	if err == nil {
		d.intactMark = v
	}
	return err
}
