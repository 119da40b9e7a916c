package cachetest

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// crawl is a link on which a copy of a megabyte takes two and a half seconds.
var crawl = Link{Delay: 20 * time.Millisecond, Buffer: 8 << 10}

const large = 2 << 20 // more than the ring

func fillLarge(t *testing.T, i *Instance) (entries int) {
	t.Helper()
	fill(t, i, "async", large/1000, 1000)
	time.Sleep(time.Second)
	return large / 1000
}

// received is what an instance has received, in parts of the large copy.
func received(i *Instance) float64 {
	return float64(i.Cache.Status().Counters.BytesReceived) / large
}

// TestMasterDiesDuringACopy: the only instance that may succeed the master has
// half a copy when that one dies. It gets the other half from an instance that
// may not be master, however long that takes.
func TestMasterDiesDuringACopy(t *testing.T) {
	t.Parallel()
	lab(t, 2, LabConfig{Seed: 1}, func(l *Lab, at []*Instance) {
		entries := fillLarge(t, at[0])
		l.Fabric.SetLink(crawl)
		c := l.Start("c")
		l.Follow(c, at[0])
		time.Sleep(3 * time.Second)
		if p := c.Cache.Copy(); !p.Copying || p.Taken < uint64(entries)/4 || p.Taken > uint64(entries)*3/4 {
			t.Errorf("the copy is at %+v", p)
		}
		l.Kill(at[0], true)
		began := time.Now()
		if !l.Elect(c) {
			t.Fatal("not elected")
		}
		if took := time.Since(began); took < time.Second {
			t.Errorf("the rest came within %v: it tests nothing", took)
		}
		if n := len(c.shadow["async"]); n != entries || c.Cache.Copy().Copying {
			t.Errorf("%d of %d entries, %+v", n, entries, c.Cache.Copy())
		}
		if r := received(c); r > 1.2 {
			t.Errorf("it received %.1f copies", r)
		}
		l.Calm(time.Minute)
	})
}

// TestACopyGoesOn: the stream breaks again and again, and what is here of the
// copy stays, but for what changed meanwhile.
func TestACopyGoesOn(t *testing.T) {
	t.Parallel()
	lab(t, 2, LabConfig{Seed: 1}, func(l *Lab, at []*Instance) {
		fillLarge(t, at[0])
		l.Fabric.SetLink(crawl)
		c := l.Start("c")
		l.Follow(c, at[0])
		for n := range 8 {
			time.Sleep(1200 * time.Millisecond)
			l.Fabric.Reset("a", "c")
			_ = at[0].Remove(ctx, "async", fmt.Sprintf("async%05d", 200*n))
			_, _ = at[0].Put(ctx, "async", fmt.Sprintf("async%05d", 200*n+1), 1000, n%2 == 0)
		}
		l.Calm(time.Minute)
		if r := received(c); r > 1.3 {
			t.Errorf("it received %.1f copies", r)
		}
	})
}

// TestAnotherLogDuringACopy: what came of the copy was written by a master that
// another has deposed.
func TestAnotherLogDuringACopy(t *testing.T) {
	t.Parallel()
	lab(t, 2, LabConfig{Seed: 1}, func(l *Lab, at []*Instance) {
		fillLarge(t, at[0])
		l.Fabric.Cut("a", "b")
		fill(t, at[0], "async", 300, 1000) // over what b has
		l.Fabric.SetLink(crawl)
		c := l.Start("c")
		l.Follow(c, at[0])
		time.Sleep(4 * time.Second)
		l.Kill(at[0], true)
		l.Elect(at[1])
		fill(t, at[1], "async", 100, 1000)
		l.Follow(c, at[1])
		l.Calm(time.Minute)
	})
}

// TestALateAnswer: while a new master pulls from one peer another one answers,
// to what was asked of the log that was there before. Both logs are of the same
// length, and of as many terms.
func TestALateAnswer(t *testing.T) {
	lab(t, 4, LabConfig{Seed: 1, Caches: []cache.Spec{{Name: "async", Eternal: true}}}, func(l *Lab, at []*Instance) {
		m, x, p, q := at[0], at[1], at[2], at[3]
		fill(t, m, "async", 5, 100)
		time.Sleep(time.Second)
		l.Kill(m, false)
		for n, terms := range []struct{ master, slave *Instance }{{x, q}, {p, nil}, {q, nil}} {
			l.Crown(terms.master, uint64(n+2))
			if terms.slave != nil {
				l.Follow(terms.slave, terms.master)
			}
			fill(t, terms.master, "async", 3, 100)
			time.Sleep(time.Second)
			l.setTerm(terms.master, nil, false)
			terms.master.Cache.Release()
		}
		l.Fabric.Stall(q.Name)
		time.AfterFunc(300*time.Millisecond, func() { l.Fabric.Wake(q.Name) })
		if _, err := x.Cache.Barrier(ctx, 5, []netip.AddrPort{p.Addr, q.Addr}); err != nil {
			t.Error(err)
		}
		l.Check()
		if !x.at.contains(q.at) {
			l.Fail("x is at %v, q at %v", x.at, q.at)
		}
		l.Crown(x, 5)
		l.Calm(time.Minute)
	})
}

// TestDroppedAtOnce: a diverged entry that is dropped as soon as it comes does
// not come back, neither from the instance that had it, whatever became of its
// stream, nor by a new master that got its copy since.
func TestDroppedAtOnce(t *testing.T) {
	t.Parallel()
	step := time.Duration(effort.Count(2000, 200)) * time.Microsecond
	for after := time.Duration(0); after < 3*time.Millisecond; after += step {
		lab(t, 3, LabConfig{Seed: 1}, func(l *Lab, at []*Instance) {
			a, b := at[0], at[1]
			l.Fabric.SetLink(Link{Delay: 500 * time.Microsecond})
			l.Fabric.Cut("a", "b")
			l.Fabric.Cut("a", "c")
			fill(t, a, "async", 5, 100)
			l.Elect(b)
			fill(t, b, "async", 5, 100) // The same keys conflict, so that the diverged entries are listed.
			l.Fabric.HealAll()
			l.Follow(a, b)
			for len(orphans(t, b, "async")) < 5 {
				time.Sleep(100 * time.Microsecond)
			}
			time.Sleep(after)
			l.Fabric.Reset("a", "b")
			l.Fabric.Cut("a", "b")
			dropAll(t, l, b, "async")
			fill(t, b, "async", 40, 50<<10) // more than the ring: no record tells a of it
			l.Start("d")
			l.Follow(l.On("d"), b)
			time.Sleep(time.Second)
			l.Kill(b, false)
			l.Kill(at[2], false)
			l.Fabric.HealAll()
			l.Elect(l.On("d"))
			l.Calm(time.Minute)
			if n := len(orphans(t, l.On("d"), "async")); n > 0 {
				t.Errorf("reset after %v: %d are back", after, n)
			}
		})
	}
}

func dropAll(t *testing.T, l *Lab, i *Instance, name string) {
	t.Helper()
	named, err := i.Cache.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range named.Orphans() {
		l.dropped[name+"/"+o.Key] = true
		if err := named.DropOrphan(ctx, o.Key); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAwayForLong: who was away for more terms than anyone remembers has nothing
// that the others lack.
func TestAwayForLong(t *testing.T) {
	for _, terms := range []int{130, 1100} {
		t.Run(fmt.Sprint(terms), func(t *testing.T) {
			lab(t, 2, LabConfig{Seed: 1}, func(l *Lab, at []*Instance) {
				fill(t, at[0], "async", 3, 100)
				time.Sleep(time.Second)
				l.Fabric.Cut("a", "b")
				time.Sleep(10 * time.Second)
				_ = at[0].Remove(ctx, "async", "async00000")
				fill(t, at[0], "async", 2, 100)
				for range terms {
					l.Raise(at[0], l.promisedTo(at[0]).Epoch+1)
				}
				l.Calm(time.Minute)
				for _, o := range orphans(t, at[0], "async") {
					t.Errorf("%q = %s was never lost, and is diverged", o.Key, brief(o.Value))
				}
			})
		})
	}
}

// TestManyLongNames: as many caches as there may be, with names as long as they
// may be, are copied.
func TestManyLongNames(t *testing.T) {
	var caches []cache.Spec
	for n := range cache.MaxCaches {
		caches = append(caches, cache.Spec{Name: fmt.Sprintf("%0255d", n), Eternal: true})
	}
	lab(t, 2, LabConfig{Seed: 1, Caches: caches}, func(l *Lab, at []*Instance) {
		fill(t, at[0], caches[0].Name, 30, 50<<10) // more than the ring
		l.Follow(l.Start("c"), at[0])
		l.Calm(time.Minute)
	})
}
