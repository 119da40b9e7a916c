package cache

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// on is an address of this host, of which Linux has many.
func on(i byte) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 91, i}) }

// A slave and then the master change their addresses during puts. They find each other by gossip, keep their roles,
// lose no acknowledged put, and need no snapshot. At the end, a slave that has moved becomes master.
func TestMove(t *testing.T) {
	system.Test(t)
	t.Parallel()
	var all []*instance
	for i := range byte(3) {
		all = append(all, start(t, string('a'+rune(i)), func(cfg *Config) {
			cfg.Bind = netip.AddrPortFrom(on(i+1), 0)
			cfg.AutoFollow = true
			cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, Synchronous: true}}
			cfg.WhenAlone = AloneBlock
			if i > 0 {
				cfg.Peers = []string{all[0].Addr().String()}
			}
		}))
	}
	a, b, c := all[0], all[1], all[2]
	a.promote(1)
	inSync := func(m *instance, want ...*instance) func() bool {
		return func() bool {
			found := 0
			for _, s := range m.Status().Followers {
				for _, w := range want {
					if f := w.Status().Following; s.InStep && s.Addr == w.Addr() && f.Connected && f.Addr == m.Addr() {
						found++
					}
				}
			}
			return found == len(want)
		}
	}
	gossipUntil(t, "all are in sync", inSync(a, b, c))
	snapshots := a.Status().Counters.Snapshots

	ctx, cancel := context.WithCancel(t.Context())
	puts := make(chan int)
	go func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			if err := a.named().Put(t.Context(), fmt.Sprint("key", n), []byte("v")); err != nil {
				t.Errorf("put %d: %v", n, err)
				break
			}
			time.Sleep(time.Millisecond)
		}
		puts <- n
	}()
	for i, x := range []*instance{b, a} {
		was := x.Addr()
		if err := x.Move(on(byte(11 + i))); err != nil {
			t.Fatal(err)
		}
		if x.Addr() == was || x.Addr().Port() != was.Port() {
			t.Errorf("moved from %v to %v", was, x.Addr())
		}
		for _, o := range all {
			if o != x {
				gossipUntil(t, o.cfg.Name+" is told where "+x.cfg.Name+" is", func() bool {
					for _, m := range o.gossip.Members() {
						if m.Instance == x.Instance() {
							return m.Addr == x.Addr()
						}
					}
					return false
				})
			}
		}
		gossipUntil(t, "all are in sync after "+x.cfg.Name+" moved", inSync(a, b, c))
	}
	cancel()
	n := <-puts
	awaitSameCopy(t, a, b, c)
	if got := a.named().Len(); got != n {
		t.Errorf("%d entries after %d puts", got, n)
	}
	if got := a.Status().Counters.Snapshots; got != snapshots {
		t.Errorf("%d snapshots, want %d", got, snapshots)
	}

	b.promote(2)
	gossipUntil(t, "all are in sync with b", inSync(b, a, c))
	b.put("from b", "v")
	if _, ok := a.named().Get("from b"); !ok {
		t.Error("a does not hold what b has put")
	}
	for _, x := range all {
		if lost := x.countEvents(EventLost) + x.countEvents(EventMaybeLost) + x.countEvents(EventOrphans) +
			x.countEvents(EventResync); lost > 0 {
			t.Errorf("%s: %d events tell of a loss", x.cfg.Name, lost)
		}
	}
}

// A failed Move leaves the cache at its address. If only the port is in use at the new address, Move chooses another.
func TestMoveToWhatIsInUse(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	was := a.Addr()
	if err := a.Move(netip.MustParseAddr("192.0.2.1")); err == nil {
		t.Error("moved to an address of nobody's")
	}
	if a.Addr() != was {
		t.Errorf("is at %v after a move that failed, was at %v", a.Addr(), was)
	}

	l, p, err := port.Host{}.Listen(netip.AddrPortFrom(on(21), was.Port()))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	defer p.Close()
	if err := a.Move(on(21)); err != nil {
		t.Fatal(err)
	}

	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	await(t, "b is in sync", func() bool { return a.countEvents(EventInStep) == 1 })

	a.stop()
	if err := a.Move(on(22)); err == nil {
		t.Error("moved after its end")
	}
}

// A cache keeps its port when it moves to an address at which AcceptAt already listens.
func TestMoveToFurtherAddress(t *testing.T) {
	a := start(t, "a", nil)
	was := a.Addr().Port()
	go func() { _ = a.AcceptAt(t.Context(), on(31)) }()
	await(t, "the further address accepts", func() bool {
		conn, err := net.Dial("tcp", netip.AddrPortFrom(on(31), was).String())
		return err == nil && conn.Close() == nil
	})
	if err := a.Move(on(31)); err != nil || a.Addr().Port() != was {
		t.Errorf("moved to %v, %v; want port %d", a.Addr(), err, was)
	}
}

// A keeper has a copy of the listener. That copy must not keep the cache from its port when the address returns.
func TestMoveBackWhileAKeeperHasTheListener(t *testing.T) {
	a := start(t, "a", func(cfg *Config) { cfg.Bind = netip.AddrPortFrom(on(41), 0) })
	was := a.Addr()
	for range 2 { // the second copy is of a socket that was bound by number, which the kernel treats differently
		keeper, err := a.ListenerFile()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = keeper.Close() })
		for _, to := range []netip.Addr{on(42), on(41)} {
			if err := a.Move(to); err != nil || a.Addr() != netip.AddrPortFrom(to, was.Port()) {
				t.Fatalf("moved to %v, %v; want %v with port %d", a.Addr(), err, to, was.Port())
			}
		}
	}
}

// A port that the configuration names is never exchanged for another.
func TestMoveKeepsANamedPort(t *testing.T) {
	l, p, err := port.Host{}.Listen(netip.AddrPortFrom(on(52), 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = l.Close(), p.Close() }()
	named := netip.AddrPortFrom(on(51), l.Addr().(*net.TCPAddr).AddrPort().Port())
	a := start(t, "a", func(cfg *Config) { cfg.Bind = named })
	if err := a.Move(on(52)); !errors.Is(err, syscall.EADDRINUSE) || a.Addr() != named {
		t.Errorf("moved to %v, %v; want to stay at %v because the port is in use", a.Addr(), err, named)
	}
}
