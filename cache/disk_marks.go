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
	"sync"
	"sync/atomic"
	"time"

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
	is := Integrity{Intact: c.intact, None: c.cfg.NoCopy || c.copyState == copyTooLarge}
	is.Relied = c.relianceMark.isSet.Load() && !c.synchronous
	is.Concluded = c.local.isConcluded()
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
	intactFileName    = "intact"
	positionFileMagic = "ILHINTA1" // the last digit is the version of the format
)

// positionFile is the content of the file "intact", which a CRC-32 follows.
type positionFile struct {
	Magic [8]byte
	// Durable says who wrote the file, and so what Pos means:
	//   - true: an instance that acknowledges only what is on its disk. cache.copy is intact if it reaches Pos.
	//   - false: another instance, when it stopped gracefully. cache.copy is intact if it ends at Pos.
	Durable bool
	Pos     Pos
}

func (v positionFile) marshal() []byte {
	v.Magic = [8]byte([]byte(positionFileMagic))
	b := append(v.Magic[:], boolByte(v.Durable))
	b = binary.BigEndian.AppendUint64(b, v.Pos.Epoch)
	b = binary.BigEndian.AppendUint64(b, v.Pos.N)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// readPositionFile reads the file "intact" or "committed". One that is missing or damaged vouches for nothing.
func (d *disk) readPositionFile(name string) (v positionFile, ok bool) {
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
	v, ok := d.readPositionFile(intactFileName)
	if _, err := os.Lstat(filepath.Join(d.dir, intactFileName)); !ok && err == nil {
		d.c.emit(Event{Type: EventDisk, Detail: "the file " + intactFileName + " is damaged, so this copy does not " +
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
	name := filepath.Join(d.dir, intactFileName)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(os.Remove(name), syncDir(d.dir))
}

// writeIntactMark brings the file "intact" up to date. With Config.Durable it is called after each sync, and otherwise
// only when the instance stops. Only the first write is synced. If a later one is lost, the file has an earlier
// position, so a copy that was cut short behind that position may go unnoticed.
func (d *disk) writeIntactMark() (err error) {
	c := d.c
	c.mu.Lock()
	need := c.intactFrom
	if !c.cfg.Durable {
		need = c.local.log.last
	}
	n := c.lastSynced()
	v := positionFile{Durable: c.cfg.Durable, Pos: Pos{Epoch: c.local.termAt(n).Epoch, N: n}}
	due := c.intact && n >= max(1, need) && v != d.intactMark
	c.mu.Unlock()
	if !due {
		return nil
	}
	first := d.intactFile == nil
	if first {
		d.intactFile, err = os.OpenFile(filepath.Join(d.dir, intactFileName), os.O_WRONLY|os.O_CREATE, 0o600)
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

// With a quorum, a copy that has records which the cluster lacks must know whether they were committed: only then is
// something lost. So the master sends its commit point in pings, and each copy notes it in the file "committed". The
// note is a lower bound, on which only a warning depends. See PROTOCOL.md §10.4.

const (
	committedFileName   = "committed"
	commitPointInterval = 500 * time.Millisecond // the least time between two writes of the file, or two pings for it
)

// loadCommitPoint sets r.committed from the file "committed", unless that belongs to another log.
func (d *disk) loadCommitPoint(r *replica) {
	v, ok := d.readPositionFile(committedFileName)
	if n := min(v.Pos.N, r.log.last); ok && r.termAt(n).Epoch == v.Pos.Epoch {
		r.committed = n
	}
}

// storeCommitPoint brings the file "committed" up to date. It does not sync, because commits would wait meanwhile. It
// writes in place, so that a power cut leaves an earlier commit point.
func (d *disk) storeCommitPoint(last bool) {
	c := d.c
	if !c.cfg.Quorum || !last && c.uptime() < d.storedCommitAt+commitPointInterval {
		return
	}
	c.mu.Lock()
	n := min(c.local.committed, c.lastSynced())
	pos := Pos{Epoch: c.local.termAt(n).Epoch, N: n}
	c.mu.Unlock()
	if n == 0 || pos == d.storedCommit {
		return
	}
	d.storedCommitAt = c.uptime()
	file, err := os.OpenFile(filepath.Join(d.dir, committedFileName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return // a later call tries again, and the writes of cache.copy report a broken disk
	}
	if _, err := file.Write(positionFile{Pos: pos}.marshal()); err == nil {
		d.storedCommit = pos
	}
	_ = file.Close()
}

// An asynchronous put promises nothing, but workflows and publish fences wait for commits in an asynchronous cache too.
// A new master has to report that such commits may be lost, but only in a cluster that has had any. The log cannot show
// that, because a crash may have lost all their records. So each copy creates the empty file "relied" before the first
// such commit counts on that copy. See PROTOCOL.md §6.9.

const relianceMarkName = "relied"

// relianceMark records that callers may rely on the commits of an asynchronous cache.
type relianceMark struct {
	isSet        atomic.Bool // callers may have relied on commits, now or before a restart
	once         sync.Once   // creates the file
	createFailed atomic.Bool // the file could not be created, so the disk's writer tries again
}

// loadRelianceMark notes whether an earlier start has left the file "relied".
func (c *storage) loadRelianceMark() {
	_, err := os.Lstat(filepath.Join(c.cfg.Dir, relianceMarkName))
	c.relianceMark.isSet.Store(err == nil)
}

// ensureRelianceMark creates the file "relied", once. It is called before a master waits for a commit in memory, and
// before a slave acknowledges an entry in flight. It waits for the disk so briefly that a slave stays in sync. The
// caller does not hold the mutex.
func (c *storage) ensureRelianceMark() {
	if c.synchronous {
		return
	}
	c.relianceMark.once.Do(func() {
		if c.relianceMark.isSet.Swap(true) || c.disk == nil {
			return
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			if err := c.createRelianceMark(); err != nil {
				c.cfg.Log.Warn().Err(err).
					Msg("Until the state directory can be written, a crash of most machines may lose entries unnoticed")
			}
		}()
		select {
		case <-done:
		case <-time.After(c.cfg.SocketTimeout / 2):
		}
	})
}

func (c *storage) createRelianceMark() error {
	err := cmp.Or(os.WriteFile(filepath.Join(c.cfg.Dir, relianceMarkName), nil, 0o600), syncDir(c.cfg.Dir))
	c.relianceMark.createFailed.Store(err != nil)
	return err
}

// retryRelianceMark creates the file "relied" if that has failed so far, for example because the disk was full.
func (c *storage) retryRelianceMark() {
	if c.relianceMark.createFailed.Load() {
		_ = c.createRelianceMark() // the first failure was logged
	}
}

// isAloneWithDisk reports whether this master has no slave, so that a hold waits for its own disk.
func (c *master) isAloneWithDisk() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.followers) == 0 && c.keepsOnDisk()
}

// removeRelianceMark removes the file "relied" at a graceful stop, if the disk has all that this instance has
// acknowledged. With a quorum the file stays, because the file "intact" already shows that nothing was lost.
func (d *disk) removeRelianceMark() {
	c := d.c
	c.mu.Lock()
	kept := c.intact && c.lastSynced() == c.local.log.last
	c.mu.Unlock()
	if kept && !c.cfg.Quorum {
		_ = os.Remove(filepath.Join(d.dir, relianceMarkName)) // a file that stays costs only a needless warning
	}
}
