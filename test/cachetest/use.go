package cachetest

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// drop is an orphan that a client has dropped.
type drop struct {
	cache string
	entry cache.Entry
	at    point // the log up to here has the record of that
}

// DropOrphans drops all orphans of a cache.
func (i *Instance) DropOrphans(ctx context.Context, name string) {
	l := i.lab
	named, err := i.Cache.Named(name)
	if err != nil {
		return
	}
	l.mu.Lock()
	r := i.term
	l.mu.Unlock()
	for _, o := range named.Orphans() {
		l.mu.Lock()
		l.dropped[name+"/"+o.Key] = true
		l.mu.Unlock()
		if err := named.DropOrphan(ctx, o.Key); err != nil {
			l.outcome(ctx, i, err)
			return
		}
		pos := i.Cache.Pos()
		l.mu.Lock()
		if i.term == r && r != nil && !i.dead && pos.Epoch == r.of.Epoch {
			l.drops = append(l.drops, drop{name, o, point{r, pos.N}})
			l.Count["orphans dropped"]++
		}
		l.mu.Unlock()
	}
}

// checkDrops checks that no dropped orphan has come back.
func (l *Lab) checkDrops(i *Instance, name string, have []cache.Entry) {
	for _, d := range l.drops {
		if d.cache != name || !i.at.contains(d.at) {
			continue
		}
		for _, e := range have {
			if e.Key == d.entry.Key && e.From == d.entry.From && e.Orphan.Epoch == d.entry.Orphan.Epoch && e.Orphan.N <= d.entry.Orphan.N {
				l.failLocked("cache %s: the diverged %q = %s was dropped at %v, and is there again on %s", name, e.Key, brief(e.Value), d.at, i.Name)
				return
			}
		}
	}
}

// idle is the time to idle of the cache "read".
const idle = 3 * time.Second

type read struct {
	key string
	at  point
	on  time.Duration
}

// Read reads an entry of the cache "read", and writes it if it is not there.
func (i *Instance) Read(ctx context.Context, key string) {
	l := i.lab
	named, err := i.Cache.Named("read")
	if err != nil {
		return
	}
	l.mu.Lock()
	r := i.term
	l.mu.Unlock()
	if _, ok := named.Get(key); !ok {
		_, _ = i.Put(ctx, "read", key, 20, false)
		return
	}
	s := i.Cache.Status()
	l.mu.Lock()
	defer l.mu.Unlock()
	// The slaves learn of no reads from a deposed master.
	if i.term == r && r != nil && i.open && s.Master && s.Reign == r.of {
		l.reads = append(l.reads, read{key, point{r, s.Pos.N}, l.now()})
	}
}

// expired checks that an entry which expires was not read shortly before, on this master or an earlier one.
// The caller holds the lab's mutex.
func (l *Lab) expired(i *Instance, at point, ch *cache.Change) {
	if ch.Cache != "read" {
		return
	}
	for _, r := range l.reads {
		if ago := l.now() - r.on; r.key == ch.Key && ago < idle/2 && at.contains(r.at) {
			l.failLocked("%s: %q expires at %v, and was read %v ago, at %v", i.Name, ch.Key, at, ago, r.at)
			return
		}
	}
	l.Count["entries that nobody read"]++
}
