package gossip

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// The tests in package cache run gossip between whole caches, on a simulated network.

// newIdle returns a Gossip that does not run.
func newIdle(t *testing.T, keys func() *secure.Keys) *Gossip {
	t.Helper()
	l, packets, err := port.Host{}.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	p := port.New(l, packets, nil)
	t.Cleanup(func() { p.Close() })
	return New(Config{
		Tag: testTag, Instance: ID{1}, Port: p, Keys: keys,
		OnMember: func(Member) {}, OnGone: func(ID) {},
	})
}

// derived returns one key for each byte of the text.
func derived(text string) *secure.Keys {
	var keys [][32]byte
	for _, b := range []byte(text) {
		keys = append(keys, [32]byte{b})
	}
	return secure.DeriveKeys("test", keys)
}

func TestKeysChanged(t *testing.T) {
	now := derived("1")
	g := newIdle(t, func() *secure.Keys { return now })
	for _, keys := range []string{"321", "2", "29", "1", "54321", "5", "35"} {
		previous := now
		now = derived(keys)
		g.KeysChanged(previous)
		got, want := g.keyring.GetKeys(), now.Gossip
		if len(got) != len(want) || !slices.Equal(got[0], want[0]) {
			t.Errorf("%s: %d keys, want %d", keys, len(got), len(want))
		}
		for _, w := range want {
			if !slices.ContainsFunc(got, func(g []byte) bool { return slices.Equal(g, w) }) {
				t.Errorf("%s: a key is missing", keys)
			}
		}
	}
}

// What has our label and is not of our kind does not come in.
func TestDelegate(t *testing.T) {
	g := newIdle(t, func() *secure.Keys { return derived("") })
	d := &delegate{g}
	g.running = d
	sound := func() *memberlist.Node {
		meta := appendMeta(nil, metaHead{Tag: testTag, Port: 7000}, "x")
		return &memberlist.Node{Name: nodeName(ID{9}), Addr: []byte{10, 0, 0, 9}, Port: 7000, Meta: meta}
	}
	for _, tt := range []struct {
		name   string
		change func(*memberlist.Node)
		ok     bool
	}{
		{"sound", func(*memberlist.Node) {}, true},
		{"itself", func(n *memberlist.Node) { *n = memberlist.Node{Name: g.nodeName} }, true},
		{"no meta", func(n *memberlist.Node) { n.Meta = nil }, false},
		{"other cluster", func(n *memberlist.Node) { n.Meta[1] ^= 1 }, false},
		{"other version", func(n *memberlist.Node) { n.Meta[0]++ }, false},
		{"no instance", func(n *memberlist.Node) { n.Name = "peer" }, false},
		{"no address", func(n *memberlist.Node) { n.Addr = nil }, false},
		{"any address", func(n *memberlist.Node) { n.Addr = []byte{0, 0, 0, 0} }, false},
		{"no port", func(n *memberlist.Node) { n.Port = 0 }, false},
	} {
		node := sound()
		tt.change(node)
		if err := d.NotifyAlive(node); (err == nil) != tt.ok {
			t.Errorf("alive: %s: %v", tt.name, err)
		}
		d.NotifyJoin(node)
		if got := len(g.Members()) == 1; got != (tt.name == "sound") {
			t.Errorf("join: %s: %v", tt.name, g.Members())
		}
		d.NotifyLeave(node)
	}
	lost := "10.0.0.9:7000"
	if g.targets[lost] == nil {
		t.Error("the address of a lost one is not kept")
	}
	id := ID{9}
	d.NotifyMsg(append([]byte{'B'}, id[:]...)) // its goodbye comes after all
	if g.targets[lost] != nil {
		t.Error("the address is kept after the goodbye")
	}
	own := append([]byte{'B'}, g.cfg.Instance[:]...)
	for _, b := range [][]byte{nil, {'B'}, own[:goodbyeSize-1], own, append(own, 0)} {
		d.NotifyMsg(b) // nobody known: nothing happens
	}
	for i := range 2 * maxMembers { // invented
		n := sound()
		n.Name = nodeName(ID{8, byte(i >> 8), byte(i)})
		if d.NotifyAlive(n) == nil {
			d.NotifyJoin(n)
		}
	}
	if got := len(g.Members()); got != maxMembers {
		t.Errorf("%d members", got)
	}
}
