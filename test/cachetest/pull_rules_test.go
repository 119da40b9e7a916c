package cachetest

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/pullrule"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// pullRules has a story for each rule of the pull. In each, c is the slave that pulls, and the result says whether the
// harm has happened. A story that restarts c has to switch the rule off again.
var pullRules = []struct {
	rule   pullrule.Rule
	harm   string
	change func(*cache.Config)
	story  func(m mesh, off pullrule.Rule) bool
}{
	{pullrule.NoTerm, "a peer promises to follow the slave", nil, func(m mesh, _ pullrule.Rule) bool {
		d := m.restart(m.d)
		m.sever(m.c, m.a)
		time.Sleep(8 * time.Second)
		return d.Cache.Internal().Promised() != cache.Reign{}
	}},
	{pullrule.SameTerm, "the slave gets records of a deposed master", nil, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.d, m.a, m.b, m.c)
		m.sever(m.c, m.a)
		m.Crown(m.d, 2)
		m.Follow(m.c, m.d)
		fill(m.t, m.a, "sync", 5, 100)
		return m.grows(m.c)
	}},
	{pullrule.NoSnapshot, "the copy does not stay as it is", nil, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.c, m.a)
		fill(m.t, m.a, "async", 40, 50<<10)
		return m.grows(m.c) || m.c.Cache.Copy().Copying
	}},
	{pullrule.Promise, "the log grows after a promise", nil, func(m mesh, _ pullrule.Rule) bool {
		m.beginLongPull()
		m.Fabric.Heal("c", "d")
		_, _ = m.d.Cache.Barrier(context.Background(), 2, []netip.AddrPort{m.c.Addr})
		return m.grows(m.c)
	}},
	{pullrule.SameEpoch, "the slave enters a term that it does not follow", nil, func(m mesh, _ pullrule.Rule) bool {
		m.beginLongPull()
		m.Crown(m.b, 2)
		return within(20*time.Second, func() bool { return m.c.Cache.Pos().Epoch == 2 })
	}},
	{pullrule.Usable, "a witness without a copy gets entries", withoutCopy, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.c, m.a)
		return m.grows(m.c)
	}},
	{pullrule.Memory, "the copy outgrows its memory", withLittleMemory, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.c, m.a)
		time.Sleep(time.Second)
		for n := range 64 {
			_, _ = m.a.Put(ctx, "async", strings.Repeat("k", n+1), 200<<10, false)
			time.Sleep(250 * time.Millisecond)
		}
		return m.c.Cache.Pos() == m.a.Cache.Pos() || !strings.Contains(following(m.c).Stuck, "memory")
	}},
	{pullrule.NotInSync, "a copy becomes intact without the master", nil, func(m mesh, off pullrule.Rule) bool {
		c := m.restart(m.c)
		c.host.ruleOff.Store(off)
		c.Cache.Internal().FollowRelayed(cache.Reign{Epoch: 1, Instance: m.a.ID})
		m.awaitLevel(c, m.a, 10*time.Second)
		return c.Cache.Integrity().Intact || c.Cache.Internal().CaughtUp()
	}},
	{pullrule.StaysSure, "the slave forgets that it was in sync", nil, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.c, m.a)
		fill(m.t, m.a, "async", 5, 100)
		time.Sleep(20 * time.Millisecond)
		m.Kill(m.a, true)
		_, _, before := m.c.Cache.Standing()
		m.awaitLevel(m.c, m.b, 5*time.Second)
		_, _, after := m.c.Cache.Standing()
		return after != before
	}},
	{pullrule.FreshHello, "the return to the master costs a snapshot", nil, func(m mesh, _ pullrule.Rule) bool {
		m.sever(m.c, m.a)
		fill(m.t, m.a, "async", 5, 100)
		time.Sleep(2 * time.Millisecond)
		m.Stall(m.a) // its kernel still accepts the next hello of c
		m.Fabric.Heal("a", "c")
		m.c.Cache.Release() // ends the dial that has met the cut
		m.Follow(m.c, m.a)
		m.awaitLevel(m.c, m.b, 2*time.Second)
		m.Wake(m.a)
		m.await("the stream", time.Second, func() bool { return following(m.c).InStep })
		return m.c.saw(cache.EventSnapshot)
	}},
}

func withoutCopy(cfg *cache.Config) { cfg.NoCopy, cfg.Follower = true, true }

// withLittleMemory leaves 6 MiB for the entries.
func withLittleMemory(cfg *cache.Config) { cfg.MaxBytes, cfg.RingBytes = 16<<20, 4<<20 }

// grows reports whether the log of an instance grows in the next seconds.
func (m mesh) grows(i *Instance) bool {
	was := i.Cache.Pos()
	return within(8*time.Second, func() bool { return i.Cache.Pos() != was })
}

// TestPullRules shows that each rule prevents a harm, and that no other rule does.
func TestPullRules(t *testing.T) {
	t.Parallel()
	for _, r := range effort.Every(4, pullRules) {
		t.Run(string(r.rule), func(t *testing.T) {
			report(t, onMesh(t, r.change, func(m mesh) {
				if r.story(m, "") {
					m.t.Errorf("with all rules, %s", r.harm)
				}
			}))
			onMesh(t, r.change, func(m mesh) {
				m.c.host.ruleOff.Store(r.rule)
				if !r.story(m, r.rule) {
					m.t.Errorf("without the rule, it was expected that %s", r.harm)
				}
			})
		})
	}
}
