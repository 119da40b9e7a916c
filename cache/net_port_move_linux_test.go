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

	// inSync returns the condition that a master and its slaves are in sync, and have each other's current address.
	inSync := func(master *instance, want ...*instance) func() bool {
		return func() bool {
			found := 0
			for _, s := range master.Status().Followers {
				for _, slave := range want {
					f := slave.Status().Following
					if s.InStep && s.Addr == slave.Addr() && f.Connected && f.Addr == master.Addr() {
						found++
					}
				}
			}
			return found == len(want)
		}
	}
	gossipUntil(t, "all are in sync", inSync(a, b, c))
	snapshots := a.Status().Counters.Snapshots

	// The master writes throughout the moves.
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

	// The slave b moves, and then the master a.
	for i, node := range []*instance{b, a} {
		oldAddr := node.Addr()
		if err := node.Move(on(byte(11 + i))); err != nil {
			t.Fatal(err)
		}
		if node.Addr() == oldAddr || node.Addr().Port() != oldAddr.Port() {
			t.Errorf("moved from %v to %v, want another address with the same port", oldAddr, node.Addr())
		}

		for _, other := range all {
			if other != node {
				gossipUntil(t, other.cfg.Name+" is told where "+node.cfg.Name+" is", func() bool {
					for _, peer := range other.gossip.Members() {
						if peer.Instance == node.Instance() {
							return peer.Addr == node.Addr()
						}
					}
					return false
				})
			}
		}
		gossipUntil(t, "all are in sync after "+node.cfg.Name+" moved", inSync(a, b, c))
	}

	cancel()
	n := <-puts
	awaitSameCopy(t, a, b, c)
	if got := a.named().Len(); got != n {
		t.Errorf("got %d entries, want one for each of %d puts", got, n)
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

	for _, node := range all {
		if lost := node.countEvents(EventLost) + node.countEvents(EventMaybeLost) + node.countEvents(EventOrphans) +
			node.countEvents(EventResync); lost > 0 {
			t.Errorf("%s has %d events about a loss, want none", node.cfg.Name, lost)
		}
	}
}

// A failed Move leaves the cache at its address. If only the port is in use at the new address, Move chooses another.
func TestMoveToWhatIsInUse(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	oldAddr := a.Addr()
	if err := a.Move(netip.MustParseAddr("192.0.2.1")); err == nil {
		t.Error("Move to an address that this host lacks = nil, want an error")
	}
	if a.Addr() != oldAddr {
		t.Errorf("address after a failed move = %v, want %v", a.Addr(), oldAddr)
	}

	// The port is taken at the new address. The move succeeds, and a slave can connect.
	listener, packets, err := port.Host{}.Listen(netip.AddrPortFrom(on(21), oldAddr.Port()))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	defer packets.Close()
	if err := a.Move(on(21)); err != nil {
		t.Fatal(err)
	}

	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	await(t, "b is in sync", func() bool { return a.countEvents(EventInStep) == 1 })

	a.stop()
	if err := a.Move(on(22)); err == nil {
		t.Error("Move after the stop = nil, want an error")
	}
}

// A cache keeps its port when it moves to an address at which AcceptAt already listens.
func TestMoveToFurtherAddress(t *testing.T) {
	a := start(t, "a", nil)
	oldPort := a.Addr().Port()
	go func() { _ = a.AcceptAt(t.Context(), on(31)) }()
	await(t, "the further address accepts", func() bool {
		conn, err := net.Dial("tcp", netip.AddrPortFrom(on(31), oldPort).String())
		return err == nil && conn.Close() == nil
	})

	if err := a.Move(on(31)); err != nil || a.Addr().Port() != oldPort {
		t.Errorf("moved to %v, %v; want port %d", a.Addr(), err, oldPort)
	}
}

// The keeper, the process that ends the command's tree, has a copy of the listener. Despite that copy, a cache that
// moves away and back gets its port again.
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
	listener, packets, err := port.Host{}.Listen(netip.AddrPortFrom(on(52), 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = listener.Close(), packets.Close() }()

	configured := netip.AddrPortFrom(on(51), listener.Addr().(*net.TCPAddr).AddrPort().Port())
	a := start(t, "a", func(cfg *Config) { cfg.Bind = configured })

	if err := a.Move(on(52)); !errors.Is(err, syscall.EADDRINUSE) || a.Addr() != configured {
		t.Errorf("moved to %v, %v; want to stay at %v because the port is in use", a.Addr(), err, configured)
	}
}
