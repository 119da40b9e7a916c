package cachetest

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// within reports whether ok becomes true before the limit, in simulated time.
func within(limit time.Duration, ok func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if synctest.Wait(); ok() {
			return true
		}
	}
	return false
}

// mesh has the master a and the slaves b, c and d, which all know each other by gossip.
type mesh struct {
	*Lab
	t          *testing.T
	a, b, c, d *Instance
}

// onMesh runs a story, and returns the lab. The function change applies to the configuration of c, and may be nil.
func onMesh(t *testing.T, change func(*cache.Config), story func(m mesh)) (l *Lab) {
	synctest.Test(t, func(t *testing.T) {
		l = NewLab(LabConfig{
			Seed:   1,
			Debug:  *debug,
			Caches: []cache.Spec{{Name: "sync", Eternal: true, Synchronous: true}, {Name: "async", Eternal: true}},
			Change: func(cfg *cache.Config) {
				if change != nil && cfg.Name == "c" {
					change(cfg)
				}
			},
		})
		defer l.Close()
		m := mesh{l, t, l.Start("a"), l.Start("b"), l.Start("c"), l.Start("d")}
		m.Elect(m.a)
		m.introduce()
		time.Sleep(2 * time.Second)
		story(m)
	})
	return l
}

// sever cuts the links from i to the others, and ends their streams.
func (m mesh) sever(i *Instance, others ...*Instance) {
	for _, p := range others {
		m.Fabric.sever(i.Name, p.Name)
	}
}

func (m mesh) await(what string, limit time.Duration, ok func() bool) {
	m.t.Helper()
	if !within(limit, ok) {
		m.t.Fatalf("waited %v for %s; c has %+v", limit, what, following(m.c))
	}
}

func (m mesh) awaitLevel(i, with *Instance, limit time.Duration) {
	m.t.Helper()
	m.await(i.Name+" to reach "+with.Name, limit, func() bool { return i.Cache.Pos() == with.Cache.Pos() })
	m.Check()
}

// beginLongPull returns when c has received the first part of a pull from b, which will last for some more seconds.
func (m mesh) beginLongPull() {
	m.t.Helper()
	m.sever(m.c, m.a, m.d)
	was := m.c.Cache.Pos()
	fill(m.t, m.a, "async", 45, 20<<10)
	time.Sleep(500 * time.Millisecond)
	m.Fabric.SetLink(Link{Delay: 20 * time.Millisecond, Buffer: 2 << 10})
	m.await("the first pulled records", time.Minute, func() bool { return m.c.Cache.Pos() != was })
}

// restart replaces an instance with a new process, which has an empty copy and follows nobody.
func (m mesh) restart(i *Instance) *Instance {
	m.Kill(i, false)
	defer m.introduce()
	return m.Start(i.Name)
}

func following(i *Instance) cache.Following { return i.Cache.Status().Following }

func (m mesh) snapshotsOfSlaves() (n uint64) {
	for _, i := range []*Instance{m.b, m.c, m.d} {
		n += i.Cache.Status().Counters.Snapshots
	}
	return n
}

func TestPullThroughAChain(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.sever(m.a, m.c, m.d)
		m.sever(m.b, m.d)
		for range 5 {
			fill(m.t, m.a, "sync", 10, 100)
			m.awaitLevel(m.d, m.a, time.Minute)
		}
		if c, d := following(m.c), following(m.d); c.Through != "b" || d.Through != "c" {
			m.t.Errorf("c has %+v, and d has %+v", c, d)
		}
		if n := m.snapshotsOfSlaves(); n > 0 {
			m.t.Errorf("the slaves have begun %d snapshots", n)
		}
		m.Calm(time.Minute)
		m.await("the stream", 5*time.Second, func() bool { return following(m.c).InStep })
		if f := following(m.c); f.Through != "" {
			m.t.Errorf("c has its stream again, and says %+v", f)
		}
	}))
}

// Two slaves that are both cut off take each other as their source. The status has to show that nothing arrives.
func TestPullsThatBringNothingAreReported(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.sever(m.a, m.c, m.d)
		m.sever(m.b, m.c, m.d)
		fill(m.t, m.a, "sync", 10, 100)
		time.Sleep(20 * time.Second)
		if f := following(m.c); f.Through != "d" || f.Unchanged < 15*time.Second || f.Unchanged > 25*time.Second {
			m.t.Errorf("nothing has arrived for 20 s, and c has %+v", f)
		}
		m.Fabric.HealAll()
		m.sever(m.a, m.c)
		m.awaitLevel(m.c, m.a, time.Minute)
		time.Sleep(time.Second)
		if f := following(m.c); f.Through == "" || f.Unchanged > 2*time.Second {
			m.t.Errorf("records have just arrived, and c has %+v", f)
		}
	}))
}

func TestPullWithoutAMaster(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.sever(m.c, m.a)
		fill(m.t, m.a, "sync", 10, 100)
		m.Kill(m.a, false)
		m.awaitLevel(m.c, m.b, 2*time.Second)
	}))
}

func TestPullNeedsAnAddressOrARelayedMaster(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		fill(m.t, m.a, "sync", 10, 100)
		c, d := m.restart(m.c), m.restart(m.d)
		c.Cache.Internal().FollowRelayed(cache.Reign{Epoch: 1, Instance: m.a.ID})
		m.b.Cache.Internal().FollowRelayed(cache.Reign{Epoch: 1, Instance: m.a.ID})
		d.Cache.Follow(m.a.term.of, netip.AddrPort{})
		time.Sleep(10 * time.Second)
		m.awaitLevel(c, m.a, time.Second)
		if pos := d.Cache.Pos(); pos.N > 0 {
			m.t.Errorf("Follow without an address has brought d to %v", pos)
		}
		if m.b.saw(cache.EventBroken) {
			m.t.Error("b has given up a working stream")
		}
	}))
}

func TestPullDoesNotDelayTheReturn(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.beginLongPull()
		m.Fabric.Heal("a", "c")
		// The dial that is under way times out after 2 s, and the pause after it is still short.
		m.await("the stream", 2500*time.Millisecond, func() bool { return following(m.c).Connected })
		if pos := m.c.Cache.Pos(); pos.N > 40 {
			m.t.Errorf("the pull has gone on to %v before the return", pos)
		}
		m.Calm(time.Minute)
	}))
}

func TestPullDoesNotDelayATakeover(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.beginLongPull()
		m.Stall(m.b)
		m.Kill(m.a, true)
		m.Fabric.Heal("c", "d")
		m.Fabric.SetLink(Link{Delay: time.Millisecond, Buffer: 1 << 20})
		began := time.Now()
		if !m.Elect(m.c) || time.Since(began) > 200*time.Millisecond {
			m.t.Errorf("the election has taken %v", time.Since(began))
		}
		m.Calm(time.Minute)
	}))
}

func TestPullAsksEachPeerOnceIfItNeedsASnapshot(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.sever(m.c, m.a)
		fill(m.t, m.a, "async", 40, 50<<10)
		time.Sleep(15 * time.Second)
		f, n := following(m.c), m.snapshotsOfSlaves()
		if n != 2 || !strings.Contains(f.Stuck, "snapshot") || f.Through != "" {
			m.t.Errorf("the peers have begun %d snapshots, and c has %+v", n, f)
		}
		m.Calm(time.Minute)
		if f := following(m.c); f.Stuck != "" {
			m.t.Errorf("c has its stream again, and says %+v", f)
		}
	}))
}

// A slave dials nothing but its master while that answers, also when a stream breaks or the master changes.
func TestNoPullInAHealthyCluster(t *testing.T) {
	var network *helloCounter
	count := func(cfg *cache.Config) {
		network = &helloCounter{Network: cfg.Network}
		cfg.Network = network
	}
	report(t, onMesh(t, count, func(m mesh) {
		m.Fabric.Reset("a", "c")
		fill(m.t, m.a, "sync", 10, 100)
		time.Sleep(5 * time.Second)
		m.HandOver(m.a, m.b)
		time.Sleep(5 * time.Second)
		if follows, pulls := network.byMode[1].Load(), network.byMode[2].Load(); follows < 3 || pulls > 0 {
			m.t.Errorf("c has requested %d streams and %d pulls", follows, pulls)
		}
	}))
}

// helloCounter counts the hellos that an instance sends.
type helloCounter struct {
	cache.Network
	byMode [6]atomic.Int32
}

func (n *helloCounter) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, to)
	return countedConn{conn, n}, err
}

type countedConn struct {
	net.Conn
	counter *helloCounter
}

func (c countedConn) Write(b []byte) (int, error) {
	const frameHeaderSize = 9
	if hello, ok := bytes.CutPrefix(b, []byte("ILHC")); ok {
		c.counter.byMode[hello[frameHeaderSize+1]].Add(1)
	}
	return c.Conn.Write(b)
}

// A silent peer may use up only half of the time that a barrier has, so that the other half remains for the transfer.
func TestBarrierWithAShortDeadlineFetchesInSpiteOfASilentPeer(t *testing.T) {
	report(t, onMesh(t, nil, func(m mesh) {
		m.c.Cache.Release()
		fill(m.t, m.a, "async", 5, 100)
		m.awaitLevel(m.b, m.a, time.Second)
		want := m.b.Cache.Pos()
		m.Stall(m.d)
		defer m.Wake(m.d)

		short, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		got, _ := m.c.Cache.Barrier(short, 2, []netip.AddrPort{m.b.Addr, m.d.Addr})
		if got.Less(want) {
			m.t.Errorf("the barrier has reached %v, want at least %v", got, want)
		}
	}))
}
