package cachetest

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// knows reports whether p is a member of i's gossip.
func knows(i, p *Instance) bool {
	addr, _ := i.Cache.Internal().ClosedPort(p.ID, netip.AddrPort{})
	return addr.IsValid()
}

// withoutDatagrams is the network of a machine that is so busy that it loses all datagrams.
type withoutDatagrams struct{ cache.Network }

func (n withoutDatagrams) Listen(bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	listener, packets, err := n.Network.Listen(bind)
	return listener, mutePackets{packets}, err
}

type mutePackets struct{ net.PacketConn }

func (mutePackets) WriteTo(b []byte, _ net.Addr) (int, error) { return len(b), nil }

// The datagrams that announce a new process are lost, and its predecessor is still listed at its address.
func TestGossipKnowsARestartedMemberSoon(t *testing.T) {
	cfg := LabConfig{Seed: 1, Change: func(c *cache.Config) {
		c.Network = withoutDatagrams{c.Network}
		c.Peers = []string{"10.0.0.1:7800", "10.0.0.2:7800"}
	}}
	cfg.Caches = []cache.Spec{{Name: "async", Eternal: true}}
	lab(t, 5, cfg, func(l *Lab, at []*Instance) {
		for n := range 10 {
			old := l.On(at[n%5].Name)
			l.Kill(old, false)
			i := l.Start(old.Name)
			time.Sleep(200 * time.Millisecond) // the heartbeats arrive later than the first join
			l.introduce()
			isStranger := func(p *Instance) bool { return !knows(p, i) || !knows(i, p) }
			if !within(3*time.Second, func() bool { return !slices.ContainsFunc(l.Near(i), isStranger) }) {
				l.Fail("3 s after restart %d, %s and a peer do not know each other", n, i.Name)
			}
		}
	})
}

// firewalled refuses new connections to b while closed is set.
type firewalled struct {
	cache.Network
	closed atomic.Bool
}

func (f *firewalled) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if f.closed.Load() && to.Addr() == netip.MustParseAddr("10.0.0.2") {
		return nil, syscall.ECONNREFUSED
	}
	return f.Network.Dial(ctx, to)
}

// These caches have no Config.Answer. So they refuse each request of Ask.
func TestClosedPort(t *testing.T) {
	var wall firewalled
	report(t, onMesh(t, func(cfg *cache.Config) { wall.Network, cfg.Network = cfg.Network, &wall }, func(m mesh) {
		peers := m.c.Cache
		askAfter := func(pause time.Duration) {
			time.Sleep(pause)
			<-m.c.Cache.Internal().Ask(ctx, cachetypes.Question{})
		}
		expect := func(when string, p *Instance, want bool) {
			if at, closed := peers.Internal().ClosedPort(p.ID, netip.AddrPort{}); closed != want || at != p.Addr {
				m.t.Errorf("%s, the port of %s at %v counts as closed: %v", when, p.Name, at, closed)
			}
		}
		wall.closed.Store(true)
		askAfter(0)
		askAfter(2 * time.Second)
		expect("after a short outage", m.b, false)
		askAfter(10 * time.Second)
		expect("behind a firewall", m.b, true)
		expect("without a firewall", m.d, false)
		peers.Internal().Expect(m.b.ID, m.b.Addr)
		expect("just after the machine's return", m.b, false)
		askAfter(0)
		askAfter(10 * time.Second)
		expect("some time after the return", m.b, true)
		wall.closed.Store(false)
		askAfter(0)
		expect("after the repair", m.b, false)
	}))
}
