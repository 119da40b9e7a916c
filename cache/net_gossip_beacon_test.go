package cache

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/beacon"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// gossipGroup is a multicast group in memory.
type gossipGroup struct {
	mu   sync.Mutex
	ends []*gossipGroupEnd
}

type gossipGroupEnd struct {
	group *gossipGroup
	in    chan []byte
}

func (g *gossipGroup) open() (beacon.Conn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e := &gossipGroupEnd{g, make(chan []byte, 10)}
	g.ends = append(g.ends, e)
	return e, nil
}

func (e *gossipGroupEnd) Multicast(b []byte) error {
	e.group.mu.Lock()
	defer e.group.mu.Unlock()
	for _, o := range e.group.ends {
		select {
		case o.in <- b:
		default:
		}
	}
	return nil
}

func (e *gossipGroupEnd) Run(ctx context.Context, fn func([]byte, netip.AddrPort, bool)) error {
	for {
		select {
		case b := <-e.in:
			fn(b, netip.AddrPort{}, true)
		case <-ctx.Done():
			return nil
		}
	}
}

func (e *gossipGroupEnd) Close() error { return nil }

func TestBeaconJoins(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		group := &gossipGroup{}
		start := func(id byte, keys ...byte) *gossipNode {
			return gossipStart(t, n.host(id), id, func(c *Config) {
				c.Keys, c.Beacon = gossipKeys(keys...), &Beacon{}
			}, func(x *gossipNode) { x.beacon.Open = group.open })
		}
		a, b, c := start(1, 5), start(2, 5), start(3, 6)
		gossipPass(30 * time.Second)
		a.wantSees(2)
		b.wantSees(1)
		c.wantSees()
		if got := c.host.dials(); len(got) > 0 {
			t.Errorf("one without the key dialled %d times", len(got))
		}
		if a.Status().Counters.RefusedKey == 0 {
			t.Error("the foreign beacon is not counted")
		}
		for _, x := range []*gossipNode{a, b, c} {
			x.stop()
		}
	})
}

// TestBeaconOnLoopback is the same on real sockets.
func TestBeaconOnLoopback(t *testing.T) {
	gossipLeaks(t)
	lo := ""
	ifis, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, ifi := range ifis {
		if ifi.Flags&net.FlagLoopback != 0 {
			lo = ifi.Name
		}
	}
	if lo == "" {
		t.Skip("no loopback interface")
	}
	r := rand.Uint32()
	group := Beacon{
		Group: netip.AddrFrom4([4]byte{239, byte(r >> 16), byte(r >> 8), byte(r)}), Interface: lo, TTL: 1,
		Port: system.FreePort(t),
	}
	change := func(c *Config) { c.Beacon, c.Keys = &group, gossipKeys(3) }
	a := gossipStart(t, port.Host{}, 1, change)
	defer a.stop()
	b := gossipStart(t, port.Host{}, 2, change)
	defer b.stop()
	gossipUntil(t, "both see each other", func() bool { return len(a.sees()) == 1 && len(b.sees()) == 1 })
	a.wantSees(2)
	b.wantSees(1)
}
