package ha

import (
	"context"
	"errors"
	"fmt"

	"github.com/interlok-ha/interlok-ha/cache"
)

// Get returns a value from this instance's copy of the map. With a quorum the master does not
// show a Put before it is committed. A slave's copy can be some milliseconds behind the master's, or
// show a Put that is not committed yet. A new master first waits until what it has taken over is
// committed; if ctx ends or too few slaves are in sync, it answers as a slave does. An instance
// that keeps no copy (failover.cache.copy=false) finds nothing. One that is cut off from
// the master, has too little memory or has left the cluster answers with what it had, however old.
func (c *Cluster) Get(ctx context.Context, key string) (value []byte, ok bool) {
	if ctx == nil { // otherwise only a takeover would panic, because only a new master waits
		panic("ha: Cluster.Get needs a context that is not nil")
	}

	e, ok, _ := c.data.Read(ctx, key) // after an error the answer is as good as a slave's
	return e.Value, ok
}

// Put writes an entry to the map. Only the master can write; other instances get [ErrNotMaster], or
// [cache.ErrClosed] once they have left the cluster. A key has 1 to 1024 bytes, and a value at most 1 MiB.
//
// With a quorum, Put returns when the entry is committed: voters with a quorum have it on disk,
// and every later master has it, even after a power cut of all machines. If there are two copies and a
// third vote, the survivor commits alone, and the other copy does not take over without it. The entry
// is committed in memory only while a voter has no quorum in its settings, or if failover.cache.commit
// or failover.cache.persist says so; the status shows which applies.
//
// Without a quorum, Put returns when the master has the entry on disk, and all slaves in sync have received it. A
// master without slaves accepts writes that a takeover can lose, unless failover.cache.when.alone is "block".
//
// If the maps are full, Put returns [ErrFull]; the status reports a problem well before that. With [Config.Evict], or
// if the entries expire, it evicts those that the master has not read or written for longest instead.
func (c *Cluster) Put(ctx context.Context, key string, value []byte) error {
	err := c.data.Put(ctx, key, value)
	if errors.Is(err, ErrNotMaster) && !errors.Is(err, cache.ErrOutcome) {
		return fmt.Errorf("ha: put %q: %w; call Put in a handler of OnMaster, in Do or Every, "+
			"or in Config.Work", key, err)
	}
	return err
}

// Map returns one of the maps in [Config.Maps]. An empty name selects the default map, which Get and Put use.
// The returned map also has Remove, Swap (compare and swap), and Listing and WatchFrom to follow all changes. Its
// method Read corresponds to [Cluster.Get]; its own Get does not wait for a new master's first commit.
//
// WatchFrom can end with [cache.ErrLagged] at any time, for example after a takeover. Begin again with Listing then.
func (c *Cluster) Map(name string) (*cache.Named, error) {
	m, err := c.node.Cache(name)
	if err != nil {
		return nil, fmt.Errorf("ha: %w; add its name to Config.Maps", err)
	}
	return m.Map(), nil
}
