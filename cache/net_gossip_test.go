package cache

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/beacon"
	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// pushPullInterval is how often gossip exchanges the digests.
const pushPullInterval = 15 * time.Second

func gossipKeys(keys ...byte) [][32]byte {
	var list [][32]byte
	for _, k := range keys {
		list = append(list, [32]byte{k})
	}
	return list
}

// Three members find each other through the first one. They notice a promotion, a crash and a graceful stop, and log no
// warning. The members a, b and c have the ids 1, 2 and 3.
func TestGossipMembership(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		a := gossipStart(t, n.host(1), 1, nil)
		b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
		c := gossipStart(t, n.host(3), 3, gossipPeers("10.0.0.1:7000"))
		passTime(2 * time.Second)
		a.wantSees(2, 3)
		b.wantSees(1, 3)
		c.wantSees(1, 2)
		if got := a.see(2); got.Name != "node-b" || got.Addr != b.host.addr() || got.Master {
			t.Errorf("a sees %+v, want the slave node-b at %v", got, b.host.addr())
		}

		// Member b begins eight terms in a row, and the others see the last one.
		for epoch := range uint64(8) {
			if err := b.Promote(Reign{Epoch: epoch + 1, Instance: InstanceID{2}}); err != nil {
				t.Fatal(err)
			}
		}
		passTime(2 * time.Second)
		for _, x := range []*gossipNode{a, c} {
			if m := x.see(2); !m.Master || m.Term != gossipTerm(Reign{8, InstanceID{2}}) {
				t.Errorf("%s sees %+v, want the master of epoch 8", x.cfg.Name, m)
			}
		}

		c.die()
		passTime(8 * time.Second)
		a.wantSees(2)
		b.wantSees(1)

		b.stop()
		passTime(time.Second)
		a.wantSees()
		a.stop()
		if a.goneN[InstanceID{2}] != 1 || a.goneN[InstanceID{3}] != 1 {
			t.Errorf("departures reported to a = %v, want one each for b and c", a.goneN)
		}
		for _, x := range []*gossipNode{a, b, c} {
			if w := x.log.warnings(t); len(w) > 0 {
				t.Errorf("%s warned: %s", x.cfg.Name, w)
			}
		}
	})
}

// A link-local IPv6 address works only with a zone, which gossip cannot carry. Members with such addresses still find
// each other, and report the addresses with the zone.
func TestGossipLinkLocal(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		var all []*gossipNode
		for _, ip := range []string{"fe80::1%eth9", "fe80::2%eth9", "fe80::3%eth9"} {
			all = append(all, gossipStart(t, n.at(netip.MustParseAddr(ip)), byte(len(all)+1),
				gossipPeers("[fe80::1%eth9]:7000")))
		}

		passTime(3 * time.Second)
		all[0].wantSees(2, 3)
		all[1].wantSees(1, 3)
		if got := all[1].see(3).Addr; got != all[2].host.addr() {
			t.Errorf("address of member 3 = %v, want %v", got, all[2].host.addr())
		}

		all[0].Internal().Learn(all[1].host.addr())
		if all[0].seeks(port.Unzoned(all[1].host.addr())) {
			t.Error("a present member is sought, want it recognised despite the zone")
		}

		for _, x := range all {
			x.stop()
		}
	})
}

// Gossip exchanges digests, so a slave notices even without a ping that its copy differs from the master's.
func TestGossipDigest(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		// Instance a is an empty slave of b, and b has an entry that is not in its log.
		a := gossipStart(t, n.host(1), 1, nil, func(x *gossipNode) {
			end, _ := net.Pipe()
			x.stream = stream{state: stateCaughtUp, mode: modeFollow, sender: InstanceID{2}}
			x.stream.conn = secure.NewConn(end, true)
		})
		b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"), func(x *gossipNode) {
			x.local.tablesByIndex = x.local.tables
			x.local.tables[0].set(nil, "key", nil, 1, 0, asFinished)
		})

		passTime(2 * pushPullInterval)
		a.stop()
		b.stop()
		if a.resyncs == 0 {
			t.Error("the slave has begun no resync, want at least one")
		}
	})
}

// Members find each other again after a partition so long that memberlist has forgotten them, even without configured
// peers.
func TestGossipRejoin(t *testing.T) {
	t.Parallel()
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		a := gossipStart(t, n.host(1), 1, nil)
		b := gossipStart(t, n.host(2), 2, nil)
		a.Internal().Learn(b.host.addr())
		passTime(time.Second)
		a.wantSees(2)

		n.setCut(2, true)
		passTime(time.Duration(system.Count(10, 60)) * time.Minute)
		a.wantSees()
		b.wantSees()

		n.setCut(2, false)
		passTime(35 * time.Second) // the longest pause, and a dial
		a.wantSees(2)
		b.wantSees(1)
		if a.seeks(b.host.addr()) || b.seeks(a.host.addr()) {
			t.Error("a present member is still being sought")
		}

		// A dial to an unreachable address does not delay the stop.
		n.setCut(9, true)
		a.Internal().Learn(n.host(9).addr())
		passTime(time.Second)
		begun := time.Now()
		b.stop()
		a.stop()
		if took := time.Since(begun); took > 620*time.Millisecond { // each may wait 310 ms for its goodbye
			t.Errorf("stop took %v", took)
		}

		if w := append(a.log.warnings(t), b.log.warnings(t)...); len(w) > 0 {
			t.Errorf("warnings: %s", w)
		}
	})
}

// An absent peer is dialled with growing pauses of at least a second, and without warnings. A newly learned address is
// dialled at once.
func TestGossipPace(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		a := gossipStart(t, n.host(1), 1, gossipPeers("10.0.0.9:7000"))
		passTime(10 * time.Minute)
		failedDials := a.host.dials()
		if len(failedDials) < 15 || len(failedDials) > 40 {
			t.Errorf("dials to an absent peer in ten minutes = %d, want 15 to 40", len(failedDials))
		}

		a.Internal().Learn(n.host(8).addr())
		passTime(time.Millisecond)
		if got := len(a.host.dials()); got != len(failedDials)+1 {
			t.Errorf("immediate dials to a new address = %d, want 1", got-len(failedDials))
		}

		a.stop()
		if w := a.log.warnings(t); len(w) > 0 {
			t.Errorf("warnings = %s, want none", w)
		}

		for i := range len(failedDials) - 1 {
			if gap := failedDials[i+1].Sub(failedDials[i]); gap < time.Second {
				t.Errorf("pause before dial %d = %v, want at least a second", i+1, gap)
			}
		}
	})
}

// After a member has joined its configured peer, it dials only for the periodic exchange of state.
func TestGossipSettled(t *testing.T) {
	t.Parallel()
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		a := gossipStart(t, n.host(1), 1, nil)
		b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
		passTime(2 * time.Second)

		before := len(b.host.dials())
		span := time.Duration(system.Count(2, 10)) * time.Minute
		passTime(span)
		if got, most := len(b.host.dials())-before, int(span/pushPullInterval); got > most {
			t.Errorf("dials in %v = %d, want at most %d", span, got, most)
		}

		a.stop()
		b.stop()
	})
}

// An unreachable address that is learned again each second is still dialled only every few seconds.
func TestGossipLearnAgain(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		a := gossipStart(t, n.host(1), 1, nil)
		defer a.stop()
		unreachable := n.host(2)

		for range 120 { // A heartbeat names the address once a second.
			a.Internal().Learn(unreachable.addr())
			passTime(time.Second)
		}

		if got := len(a.host.dials()); got < 10 || got > 40 {
			t.Errorf("dials in two minutes = %d, want 10 to 40", got)
		}
	})
}

// A member that has left gracefully is not dialled again, but one that has vanished is.
func TestGossipGoodbye(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		end  func(*gossipNode)
		more bool
	}{
		{"goodbye", func(x *gossipNode) { x.stop() }, false},
		{"death", func(x *gossipNode) { x.die() }, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			gossipBubble(t, func(t *testing.T, n *gossipNet) {
				a := gossipStart(t, n.host(1), 1, nil)
				b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
				passTime(2 * time.Second)
				a.wantSees(2)

				tt.end(b)
				passTime(30 * time.Second)
				a.wantSees()

				before := len(a.host.dials())
				passTime(10 * time.Minute)
				a.stop()
				if more := len(a.host.dials()) > before; more != tt.more {
					t.Errorf("dials after %s: %v, want %v", tt.name, more, tt.more)
				}
			})
		})
	}
}

// A member that restarts at the same address replaces its former instance.
func TestGossipRestart(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		observer := gossipStart(t, n.host(1), 1, nil)
		crashed := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
		passTime(2 * time.Second)

		// Instance 3 starts on the host of instance 2.
		crashed.die()
		restarted := gossipStart(t, n.host(2), 3, gossipPeers("10.0.0.1:7000"))
		passTime(15 * time.Second)

		observer.wantSees(3)
		restarted.wantSees(1)
		observer.stop()
		restarted.stop()
	})
}

// Instances with different cluster names or keys do not become members of each other's gossip.
func TestGossipForeign(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		a, b func(*Config)
	}{
		{"other cluster", nil, func(c *Config) { c.Cluster = "other" }},
		{"other key", func(c *Config) { c.Keys = gossipKeys(1) }, func(c *Config) { c.Keys = gossipKeys(2) }},
		{"no key", func(c *Config) { c.Keys = gossipKeys(1) }, nil},
		{"key of its own", nil, func(c *Config) { c.Keys = gossipKeys(2) }},
		{"other cluster, same key", func(c *Config) { c.Keys = gossipKeys(1) },
			func(c *Config) { c.Keys, c.Cluster = gossipKeys(1), "other" }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			gossipBubble(t, func(t *testing.T, n *gossipNet) {
				a := gossipStart(t, n.host(1), 1, tt.a)
				b := gossipStart(t, n.host(2), 2, func(c *Config) {
					c.Peers = []string{"10.0.0.1:7000"}
					if tt.b != nil {
						tt.b(c)
					}
				})

				passTime(time.Minute)
				a.wantSees()
				b.wantSees()
				a.stop()
				b.stop()
			})
		})
	}
}

// No member is lost while keys are rotated in three rounds: accept both, use the new one, drop the old one. Key 0
// stands for no key.
func TestGossipRotation(t *testing.T) {
	t.Parallel()
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		var all []*gossipNode
		for i := range byte(3) {
			all = append(all, gossipStart(t, n.host(i+1), i+1, func(c *Config) {
				c.Keys, c.Peers = gossipKeys(0), []string{"10.0.0.1:7000"}
			}))
		}
		passTime(2 * time.Second)

		for _, keys := range [][]byte{{0, 1}, {1, 0}, {1}, {1, 2}, {2, 1}, {2}, {2, 3, 4}, {4, 2, 3}, {4, 3}, {3, 4},
			{3}} {
			for _, x := range all {
				if err := x.Internal().SetKeys(gossipKeys(keys...)); err != nil {
					t.Fatal(err)
				}
				passTime(5 * time.Second)
			}
		}

		all[0].wantSees(2, 3)
		all[1].wantSees(1, 3)
		all[2].wantSees(1, 2)
		for _, x := range all {
			if w := x.log.warnings(t); len(w) > 0 {
				t.Errorf("%s warned during the rotation: %s", x.cfg.Name, w)
			}
		}

		// A member that skips these rounds loses the others.
		if err := all[0].Internal().SetKeys(gossipKeys(9)); err != nil {
			t.Fatal(err)
		}
		passTime(10 * time.Second)
		all[0].wantSees()

		for _, x := range all {
			x.stop()
		}
	})
}

// Each of 24 members finds all others through two configured peers, and loses none.
func TestGossipMany(t *testing.T) {
	effort.Bulky(t)
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		const many = 24
		var all []*gossipNode
		for i := range byte(many) {
			all = append(all, gossipStart(t, n.host(i+1), i+1, gossipPeers("10.0.0.1:7000", "10.0.0.2:7000")))
		}

		passTime(2 * time.Minute)
		for i, x := range all {
			want := []byte{}
			for j := range byte(many) {
				if int(j) != i {
					want = append(want, j+1)
				}
			}
			x.wantSees(want...)
			if len(x.goneN) > 0 {
				t.Errorf("%s lost %v", x.cfg.Name, x.goneN)
			}
		}

		for _, x := range all {
			x.stop()
		}
	})
}

// A text from SetAbout reaches the existing members, cut to 200 bytes.
func TestAbout(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		a, b, c := sim.startThree(nil)
		texts := map[string]string{"blue": "blue", strings.Repeat("x", 1000): strings.Repeat("x", 200)}
		for text, want := range texts {
			b.SetAbout(text)
			await(t, "the others read it", func() bool {
				return a.About(b.Instance()) == want && c.About(b.Instance()) == want
			})
		}

		if got := a.About(InstanceID{1}); got != "" {
			t.Errorf("text of an unknown instance = %q, want none", got)
		}
	})
}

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

// Instances without configured peers find each other by multicast beacons, if they have the same key.
func TestBeaconJoins(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		group := &gossipGroup{}
		start := func(id byte, keys ...byte) *gossipNode {
			return gossipStart(t, n.host(id), id, func(c *Config) {
				c.Keys, c.Beacon = gossipKeys(keys...), &Beacon{}
			}, func(x *gossipNode) { x.beacon.Open = group.open })
		}

		// Instances a and b have key 5, and c has key 6.
		a, b, c := start(1, 5), start(2, 5), start(3, 6)
		passTime(30 * time.Second)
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

// Two instances find each other by beacons on real sockets.
func TestBeaconOnLoopback(t *testing.T) {
	system.Bulky(t)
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

func TestMasterAdvertisesItsOwnTerm(t *testing.T) {
	s := openCache(t, withID(1))
	own := s.promote(4)
	if master, term := s.gossipRole(); !master || term != gossipTerm(own) {
		t.Errorf("gossipRole = %v, %v, want true, %v", master, term, own)
	}
}

// Gossip reports a member that advertises followedTerm. With Config.AutoFollow the slave follows it, provided that it
// is master, the term is its own, and the slave has promised no newer term.
func TestAutoFollowFollowsOnlyAMasterOfItsOwnCurrentTerm(t *testing.T) {
	for _, tt := range []struct {
		name               string
		autoFollow, master bool
		member             byte
		promised, want     Reign
	}{
		{"a master", true, true, scriptedMaster, Reign{}, followedTerm},
		{"the master of the promised term", true, true, scriptedMaster, followedTerm, followedTerm},
		{"a master of an older term", true, true, scriptedMaster, Reign{2, InstanceID{3}}, Reign{}},
		{"a master without AutoFollow", false, true, scriptedMaster, Reign{}, Reign{}},
		{"a member that is not master yet", true, false, scriptedMaster, Reign{}, Reign{}},
		{"a master with another instance's term", true, true, peer2, Reign{}, Reign{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), func(cfg *Config) { cfg.AutoFollow = tt.autoFollow })
			s.promisedTerm = tt.promised

			s.onPeerSeen(gossip.Member{
				Instance: InstanceID{tt.member},
				Addr:     addrOfPeer(tt.member),
				Master:   tt.master,
				Term:     gossipTerm(followedTerm),
			})
			if got := s.Status().Following.Reign; got != tt.want {
				t.Errorf("after seeing %s the slave follows %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// A slave with three records receives a digest by gossip. It marks its copy as damaged and closes the stream only if it
// is following the sender's log, and the digest differs at the same position.
func TestOnlyTheMastersDigestAtTheSamePositionCausesAResync(t *testing.T) {
	log := welcomeWithLogUpTo(scriptedMaster, 3)
	snapshot := welcomeWithSnapshotAt(scriptedMaster, 3)

	for _, tt := range []struct {
		name       string
		mode       streamMode
		welcome    welcome
		from       byte
		change     func(*digest)
		wantResync bool
	}{
		{"another hash", modeFollow, log, scriptedMaster, func(d *digest) { d.Hash++ }, true},
		{"the same digest", modeFollow, log, scriptedMaster, func(*digest) {}, false},
		{"another position", modeFollow, log, scriptedMaster, func(d *digest) { d.Pos.N++ }, false},
		{"another peer", modeFollow, log, peer2, func(d *digest) { d.Hash++ }, false},
		{"during a pull", modePull, log, scriptedMaster, func(d *digest) { d.Hash++ }, false},
		{"during a snapshot", modeFollow, snapshot, scriptedMaster, func(d *digest) { d.Hash++ }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.copyUpTo(3)
			peer := s.openStream(tt.mode, tt.welcome)

			d, _ := s.local.digest()
			tt.change(&d)
			s.compareDigest(d.append(nil, InstanceID{tt.from}))

			if damaged := s.copyState == copyDamaged; damaged != tt.wantResync || peer.isClosed() != tt.wantResync {
				t.Errorf("damaged = %v, stream closed = %v, want %v", damaged, peer.isClosed(), tt.wantResync)
			}
		})
	}
}

// The others find a member at its new address, and that takes longer if its goodbye is lost. If the member dies later,
// they seek it at the new address.
func TestGossipMove(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		cutOff time.Duration // how long the member is cut off after its move
		within time.Duration // how long the others may then take to find it
	}{
		{"goodbye", 0, 4 * time.Second},
		{"goodbye lost", 3 * time.Second, 30 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			gossipBubble(t, func(t *testing.T, n *gossipNet) {
				a := gossipStart(t, n.host(1), 1, nil)
				b := gossipStart(t, n.host(2), 2, gossipPeers("10.0.0.1:7000"))
				c := gossipStart(t, n.host(3), 3, nil)
				c.Internal().Learn(a.host.addr()) // and nobody names it to c again
				passTime(3 * time.Second)
				c.wantSees(1, 2)

				// Member c moves twice.
				for to := byte(13); to < 15; to++ {
					oldAddr := c.host.addr()
					n.setCut(to, tt.cutOff > 0)
					c.roam(to)
					passTime(tt.cutOff)
					n.setCut(to, false)
					passTime(tt.within)

					c.Internal().Learn(oldAddr)
					if !c.seeks(oldAddr) {
						t.Error("the member ignores its old address, want it to seek a peer there")
					}
					c.Internal().Learn(c.host.addr())
					if c.seeks(c.host.addr()) {
						t.Error("the member seeks a peer at its own address, want it ignored")
					}

					c.wantSees(1, 2)
					for _, x := range []*gossipNode{a, b} {
						otherID := 1 + 2 - x.cfg.Instance[0] // This is b for a, and a for b.
						x.wantSees(otherID, 3)
						if got := x.see(3).Addr; got != c.host.addr() {
							t.Errorf("%s is told %v, want %v", x.cfg.Name, got, c.host.addr())
						}
					}
				}

				c.die()
				passTime(30 * time.Second)
				a.wantSees(2)
				if !a.seeks(c.host.addr()) {
					t.Error("the dead member is not sought, want it sought at its new address")
				}
				a.stop()
				b.stop()
			})
		})
	}
}

// With Config.TellPromise, gossip advertises the greatest term that the copy has accepted. Otherwise it advertises the
// term that the instance follows.
func TestTellPromise(t *testing.T) {
	at := netip.MustParseAddrPort("127.0.0.1:1")
	lower, greater := Reign{Epoch: 3, Instance: InstanceID{3}}, Reign{Epoch: 7, Instance: InstanceID{7}}
	for _, tell := range []bool{true, false} {
		c, err := Open(Config{Cluster: "c", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0"), TellPromise: tell})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()

		// The instance returns to an older master, as after a partition.
		c.Follow(greater, at)
		c.Follow(lower, at)

		want := lower
		if tell {
			want = greater
		}
		if master, got := c.gossipRole(); master || got != gossipTerm(want) {
			t.Errorf("tell %v: gossip tells %+v, master %v; want %+v", tell, got, master, want)
		}
		if got := c.Internal().Promised(); got != greater || !got.Outranks(lower) {
			t.Errorf("Promised = %+v, want %+v", got, greater)
		}
	}
}
