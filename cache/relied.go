package cache

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// An asynchronous put promises nothing, but workflows and publish fences wait for commits in an asynchronous cache
// too. A new master has to report that those may be lost, and must not alarm a cluster that has never had any. The log
// cannot decide that, because a crash may have cost all of them. So each copy creates the empty file "relied" before
// the first such commit can count on it. See PROTOCOL.md §6.9.

const reliedName = "relied"

// reliance records that callers may rely on the commits of an asynchronous cache.
type reliance struct {
	noted    atomic.Bool
	once     sync.Once   // creates the file
	unstored atomic.Bool // the file could not be created, so the disk's writer tries again
}

// loadReliance reads what an earlier start has noted.
func (c *storage) loadReliance() {
	_, err := os.Lstat(filepath.Join(c.cfg.Dir, reliedName))
	c.relied.noted.Store(err == nil)
}

// noteReliance is called before a master waits for a commit in memory, and before a slave acknowledges an entry in
// flight. It waits for the disk once, and so briefly that a slave stays in sync. The caller does not hold the mutex.
func (c *storage) noteReliance() {
	if c.synchronous {
		return
	}
	c.relied.once.Do(func() {
		if c.relied.noted.Swap(true) || c.disk == nil {
			return
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			if err := c.storeReliance(); err != nil {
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

// storeReliance creates the file "relied".
func (c *storage) storeReliance() error {
	err := cmp.Or(os.WriteFile(filepath.Join(c.cfg.Dir, reliedName), nil, 0o600), syncDir(c.cfg.Dir))
	c.relied.unstored.Store(err != nil)
	return err
}

// retryReliance creates the file "relied" if that has failed so far, for example because the disk was full.
func (c *storage) retryReliance() {
	if c.relied.unstored.Load() {
		_ = c.storeReliance() // the first failure was logged
	}
}

// commitsAloneOnDisk reports whether this master has no slave, so that a hold waits for its own disk.
func (c *master) commitsAloneOnDisk() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.followers) == 0 && c.keepsOnDisk()
}

// endReliance removes the file "relied" at a graceful stop, if the disk has all that this instance has acknowledged.
// With a quorum the file stays, because the file "intact" says that.
func (d *disk) endReliance() {
	c := d.c
	c.mu.Lock()
	kept := c.intact && c.storedHere() == c.local.log.last
	c.mu.Unlock()
	if kept && !c.cfg.Quorum {
		_ = os.Remove(filepath.Join(d.dir, reliedName)) // a file that stays costs only a needless warning
	}
}

// hadInFlight reports whether this copy has ever had an entry in flight.
func (r *replica) hadInFlight() bool {
	return slices.ContainsFunc(r.tables, func(t *table) bool { return t.hadInFlight })
}
