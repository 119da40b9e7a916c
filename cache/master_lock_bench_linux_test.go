package cache

import (
	"iter"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// BenchmarkLock measures how long each operation on 1,000,000 entries holds the cache's lock at a time. That should
// stay below 10 ms, because the election needs the lock before each step. The figure is the thread's processor time,
// which on a virtual machine includes stolen time. Run it with -benchtime=1x.
func BenchmarkLock(b *testing.B) {
	const many = 1_000_000
	value := make([]byte, 200)
	open := func(b *testing.B, spec Spec) (*Cache, *table) {
		spec.Name = DefaultName
		c, err := Open(Config{Cluster: "bench", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"),
			Caches: []Spec{spec}, MaxBytes: 4 << 30})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = c.Close() })
		if err := c.Promote(Reign{Epoch: 1, Instance: c.Instance()}); err != nil {
			b.Fatal(err)
		}
		return c, c.local.tables[0]
	}
	for _, tt := range []struct {
		name string
		spec Spec
		// each does one thing under the lock, until there is no more to do.
		each func(c *Cache, t *table) func() (more bool)
	}{
		{"put", Spec{}, func(_ *Cache, t *table) func() bool {
			i := 0
			return func() bool {
				i++
				t.set(nil, numberedKey(many+i), value, 1, 1, asFinished)
				return i < many
			}
		}},
		{"expire", Spec{TimeToLive: time.Millisecond}, func(c *Cache, t *table) func() bool {
			c.local.clockOffset += time.Hour.Milliseconds()
			return func() bool { return !c.expireBatch(t) }
		}},
		{"evict", Spec{}, func(c *Cache, t *table) func() bool {
			t.spec.MaxEntries = 1
			return func() bool { return c.evictToLimits(t) }
		}},
		{"evict what was used", Spec{}, func(c *Cache, t *table) func() bool {
			for i := range many {
				t.get(numberedKey(i))
			}
			t.spec.MaxEntries = many / 2
			return func() bool { return c.evictToLimits(t) }
		}},
		{"list", Spec{}, func(c *Cache, _ *table) func() bool {
			n, part := &Named{cache: c, name: c.local.tables[0].spec.Name}, 0
			var found, rest []bucket
			var piece []Entry
			var values []byte
			return func() bool {
				if len(rest) == 0 {
					found, part = n.nextBatch(found[:0], part, walkStart(""))
					rest = found
				} else {
					piece, values, rest = n.copyBatch(piece[:0], values[:0], rest)
				}
				return len(rest) > 0 || part < shardCount
			}
		}},
		{"snapshot", Spec{}, func(c *Cache, _ *table) func() bool {
			f := &follower{cache: c, sourceCopy: c.local, snapshot: &snapshotCursor{table: -1}}
			return func() bool {
				c.mu.Lock()
				defer c.mu.Unlock()
				f.nextSnapshotFrame()
				return f.snapshot != nil
			}
		}},
		{"end of a snapshot that went on, or of a comparison", Spec{}, func(*Cache, *table) func() bool {
			s := receiverEntries{make([]uint64, maxReusedEntries), make([]bool, maxReusedEntries)}
			for i := range s.numbers {
				s.numbers[i], s.found[i] = uint64(i), i%1000 != 0
			}
			return func() bool { s.appendDeleted(nil); return false }
		}},
		{"find and keep what diverged", Spec{}, func(c *Cache, _ *table) func() bool {
			next, _ := iter.Pull(func(others func(struct{}) bool) {
				n := 0
				pause := func() bool { n++; return n%entriesPerLock > 0 || others(struct{}{}) }
				all, _ := c.local.findDiverged(newReplica(&c.cfg), 0, pause)
				c.addPendingDiverged(all, pause)
				c.prunePendingDiverged(pause)
			})
			return func() bool { _, more := next(); return more }
		}},
		{"status", Spec{}, func(c *Cache, _ *table) func() bool {
			return func() bool { c.Status(); c.local.digest(); return false }
		}},
	} {
		b.Run(tt.name, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			for b.Loop() {
				c, t := open(b, tt.spec)
				for i := range many {
					t.set(nil, numberedKey(i), value, uint64(i+1), 1, asFinished)
				}
				next := tt.each(c, t)
				runtime.GC()
				longest := time.Duration(0)
				for more := true; more; {
					from := threadTime(b)
					more = next()
					longest = max(longest, threadTime(b)-from)
				}
				b.ReportMetric(float64(longest.Microseconds())/1000, "ms-longest")
			}
		})
	}
}

func threadTime(b *testing.B) time.Duration {
	var at unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &at); err != nil {
		b.Fatal(err)
	}
	return time.Duration(at.Nano())
}
