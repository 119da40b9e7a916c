package cache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/internal/cache/pullrule"
)

// idleSlave returns a cache that follows a master.
func idleSlave(t *testing.T) *Cache {
	c := openCache(t).Cache
	c.masterTerm = followedTerm
	c.promisedTerm = followedTerm
	c.masterAddr = netip.MustParseAddrPort("127.0.0.1:1")
	return c
}

// A slave that has lost its master pulls records from other slaves after firstPullDelay. If the stream has timed out,
// the slave has waited already, and pulls at once.
func TestPullsBeginWhenTheMasterHasBeenLostForASecond(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  error
		want time.Duration
	}{
		{"a broken stream", io.EOF, firstPullDelay},
		{"a silent stream", os.ErrDeadlineExceeded, 0},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := idleSlave(t)
			c.onMasterLost(tt.err)
			time.Sleep(firstPullDelay / 2)
			c.onMasterLost(io.EOF) // A further failed dial must not postpone the pulls.

			if !c.pull.wanted || c.pull.dueAt != tt.want {
				t.Errorf("after %s the pulls are %+v, want them due at %v", tt.name, c.pull, tt.want)
			}
		})
	}
}

func TestNoPullBeginsForAMasterThatIsNoLongerFollowed(t *testing.T) {
	c := idleSlave(t)
	c.unfollow()
	c.onMasterLost(context.Canceled)
	if c.pull.wanted {
		t.Error("the slave pulls, want no pulls without a master")
	}
}

// A welcome from the master normally stops the pulls from other slaves. It does not if the slave has meanwhile stopped
// following that master, which the cancelled context stands for.
func TestLateWelcomeOfAFormerMasterLeavesThePulls(t *testing.T) {
	c := idleSlave(t)
	c.startPulls(0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	err := c.onMasterAccepted(ctx, &hello{})
	if !errors.Is(err, context.Canceled) || !c.pull.wanted {
		t.Errorf("got error %v and pulls %+v, want context.Canceled and pulls that continue", err, c.pull)
	}
}

// A slave has sent the hello of an empty copy to its master, while it pulls from other slaves. The master's welcome
// stops the pulls. It is refused if the hello no longer describes the copy.
func TestHelloIsStaleIfAPullHasChangedTheCopy(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Cache)
		want   error
	}{
		{"no change", func(*Cache) {}, nil},
		{"new records", func(c *Cache) { c.local.log.Restart(7) }, errStaleOffer},
		{"a damaged frame", func(c *Cache) { c.detachAfterError() }, errStaleOffer},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := idleSlave(t)
			c.startPulls(0)
			tt.change(c)

			err := c.onMasterAccepted(t.Context(), &hello{})
			if !errors.Is(err, tt.want) || c.pull.wanted {
				t.Errorf("after %s: got error %v and pulls %+v, want %v and no pulls", tt.name, err, c.pull, tt.want)
			}
		})
	}
}

// A stream from another slave has a pulledTerm, and the master's stream has none.
func TestStoppingThePullsDetachesOnlyAStreamFromASlave(t *testing.T) {
	for pulledTerm, want := range map[Reign]streamState{followedTerm: stateDisconnected, {}: stateCatchingUp} {
		t.Run(fmt.Sprint("epoch=", pulledTerm.Epoch), func(t *testing.T) {
			c := idleSlave(t)
			c.stream = stream{state: stateCatchingUp, pulledTerm: pulledTerm}
			c.stopPulls()
			if c.stream.state != want {
				t.Errorf("state of a stream that pulls the term %v = %d, want %d", pulledTerm, c.stream.state, want)
			}
		})
	}
}

// Only a usable copy may pull records from other slaves. For any other, mayPull returns the reason for the status.
func TestStateOfTheCopyDecidesAboutPulls(t *testing.T) {
	for state, want := range map[copyState]string{
		copyUsable:         "",
		copyAwaitsSnapshot: stuckForSnapshot,
		copyDamaged:        stuckForSnapshot,
		copyTooLarge:       stuckForMemory,
	} {
		t.Run(fmt.Sprint("state=", state), func(t *testing.T) {
			c := idleSlave(t)
			c.copyState = state
			allowed, stuck := c.mayPull(followedTerm)
			if stuck != want || allowed != (want == "") {
				t.Errorf("mayPull in state %d = %v, %q, want the reason %q", state, allowed, stuck, want)
			}
		})
	}
}

func TestTimeWithoutNewRecordsIsReportedOnlyBetweenPulls(t *testing.T) {
	const lastRecordsAt, now = 2 * time.Second, 5 * time.Second
	for _, tt := range []struct {
		name       string
		source     string
		pulledTerm Reign
		want       time.Duration
	}{
		{"without a source", "", Reign{}, 0},
		{"during a pull", "b", followedTerm, 0},
		{"between pulls", "b", Reign{}, now - lastRecordsAt},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := idleSlave(t)
			c.pull.sourceName = tt.source
			c.pull.lastRecordsAt = lastRecordsAt
			c.stream.pulledTerm = tt.pulledTerm

			if got := c.unchangedDespitePulls(now); got != tt.want {
				t.Errorf("%s the time without new records is %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// An attempt to pull notes in the status why a damaged copy is stuck, and stopPulls clears that. A cancelled attempt
// that ends afterwards must not note it again.
func TestCancelledPullLeavesTheStatusAlone(t *testing.T) {
	c := idleSlave(t)
	c.copyState = copyDamaged
	ctx, cancel := context.WithCancel(t.Context())

	c.pullOnce(ctx, newPuller(c, ""))
	if c.pull.stuckReason != stuckForSnapshot {
		t.Fatalf("reason of a damaged copy = %q, want %q", c.pull.stuckReason, stuckForSnapshot)
	}

	cancel()
	c.stopPulls()
	c.pullOnce(ctx, newPuller(c, ""))
	if c.pull.stuckReason != "" {
		t.Errorf("reason after the pulls were stopped = %q, want none", c.pull.stuckReason)
	}
}

// A pull dials twice: for the peer's position, and then for its records. Here the second dial times out, so the peer is
// not remembered as the source for later pulls.
func TestPeerThatFailsAfterItsFirstAnswerIsNoSource(t *testing.T) {
	peer := start(t, "b", nil)
	peer.promote(1)
	peer.put("k", "v")

	a := openCache(t)
	dials := 0
	a.dialer = port.NewDialer(func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		dials++
		if dials > 1 {
			return nil, os.ErrDeadlineExceeded
		}
		return port.Host{}.Dial(ctx, to)
	})

	p := newPuller(a.Cache, "")
	p.pullFromPeer(t.Context(), gossip.Member{Instance: peer.Instance(), Addr: peer.Addr()}, peer.term(1))
	if dials != 2 || p.source != nil {
		t.Errorf("after %d dials the source is %+v, want 2 dials and no source", dials, p.source)
	}
}

// newCutOffSlave returns a slave that has three records of a master that it cannot reach, and a puller for it.
func newCutOffSlave(t *testing.T, changes ...func(*Config)) (*instance, *puller) {
	s := openCache(t, withID(1), combined(changes...))
	s.copyUpTo(3)
	s.FollowRelayed(followedTerm)
	return s, newPuller(s.Cache, s.disabledPullRule())
}

func scriptedMember(id byte) *gossip.Member {
	return &gossip.Member{Instance: InstanceID{id}, Name: "source", Addr: addrOfPeer(id)}
}

// expectPosition makes a peer answer one request for its position.
func (i *instance) expectPosition(id byte, last uint64) *scriptedConn {
	return i.expectDial(id, peerWelcomes(welcomeWithLogUpTo(id, last)))
}

// openPull makes a pull from another slave the cache's stream.
func (i *instance) openPull() {
	i.t.Helper()
	link, _ := i.welcomedBy(modePull, welcomeWithLogUpTo(peer2, 4))
	link.pulledTerm = followedTerm
	i.attachStream(link)
	if err := i.requestCopy(link); err != nil {
		i.t.Fatal(err)
	}
}

// A slave with three records pulls the fourth from another slave. Each case violates one rule for pulls, so the frame
// is refused. With only that rule switched off, it is accepted.
func TestEachRuleForbidsAPullUnlessItIsSwitchedOff(t *testing.T) {
	const noRule = ""
	fill := func(s *instance) {
		s.limitToLargeEntries(2)
		addLargeEntries(s.local, 4)
	}

	for _, tt := range []struct {
		name    string
		rule    pullrule.Rule
		prepare func(*instance)
	}{
		{"a newer promise", pullrule.Promise, func(s *instance) { s.promisedTerm.Epoch++ }},
		{"no copy", pullrule.Usable, func(s *instance) { s.cfg.NoCopy = true }},
		{"a damaged copy", pullrule.Usable, func(s *instance) { s.copyState = copyDamaged }},
		{"a full memory", pullrule.Memory, fill},
		{"a peer in a later epoch", pullrule.SameEpoch, func(s *instance) { s.stream.epoch++ }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for off, want := range map[pullrule.Rule]error{noRule: errOldMaster, tt.rule: nil} {
				s, _ := newCutOffSlave(t, withPullRuleOff(off))
				s.openPull()
				tt.prepare(s)

				if _, err := s.handle(frameOfRecords(4, 4)); !errors.Is(err, want) {
					t.Errorf("a pulled frame with %s and the rule %q off: got %v, want %v", tt.name, off, err, want)
				}
			}
		})
	}
}

// The hello describes an empty copy, but the slave has three records. Only the rule FreshHello would refuse that.
func TestOutdatedHelloIsAcceptedIfItsRuleIsSwitchedOff(t *testing.T) {
	s, _ := newCutOffSlave(t, withPullRuleOff(pullrule.FreshHello))
	if err := s.onMasterAccepted(t.Context(), &hello{}); err != nil {
		t.Errorf("onMasterAccepted = %v, want nil", err)
	}
}

// A pull from another slave does not void the master's last confirmation, unless the rule StaysSure is switched off.
func TestPullKeepsTheTimeOfTheLastConfirmedAck(t *testing.T) {
	for off, want := range map[pullrule.Rule]time.Duration{"": time.Second, pullrule.StaysSure: 0} {
		t.Run(fmt.Sprint("off=", off), func(t *testing.T) {
			s, _ := newCutOffSlave(t, withPullRuleOff(off))
			s.stream.confirmedAckAt = time.Second
			s.openPull()

			if got := s.stream.confirmedAckAt; got != want {
				t.Errorf("time of the confirmed ack with the rule %q off = %v, want %v", off, got, want)
			}
		})
	}
}

// A slave receives all the records of another slave. That peer may lag too, so the copy does not count as intact,
// unless the rule NotInSync is switched off.
func TestPullDoesNotMakeACopyIntact(t *testing.T) {
	for off, want := range map[pullrule.Rule]bool{"": false, pullrule.NotInSync: true} {
		t.Run(fmt.Sprint("off=", off), func(t *testing.T) {
			s, _ := newCutOffSlave(t, withPullRuleOff(off))
			s.openPull()
			s.mustHandle(frameOfRecords(4, 4))

			if got := s.Integrity().Intact; got != want {
				t.Errorf("intact with the rule %q off = %v, want %v", off, got, want)
			}
		})
	}
}

func TestPullLoopWarnsOnceThatNoPeerCanUpdateTheCopy(t *testing.T) {
	const warning = "no peer can update this copy"
	synctest.Test(t, func(t *testing.T) {
		s, _ := newCutOffSlave(t)
		s.copyState = copyDamaged
		s.runLoop(s.runPullLoop)

		passTime(firstPullDelay + 2*pullInterval)
		s.wantLogged(warning, 1)

		// The end of that state is no reason for a warning either.
		s.mu.Lock()
		s.copyState = copyUsable
		s.mu.Unlock()
		passTime(2 * pullInterval)
		s.wantLogged(warning, 1)
	})
}

func TestNoPullBeginsWhileAStreamIsOpen(t *testing.T) {
	s, p := newCutOffSlave(t)
	p.source = scriptedMember(peer2)
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))

	s.pullOnce(t.Context(), p)
	s.wantDials(peer2, 0)
}

// A slave that cannot reach its master pulls the records 4 and 5 from a peer with the name "source".
func TestStatusNamesTheSourceAndTheTimeSinceItsLastRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := newCutOffSlave(t)
		p.source = scriptedMember(peer2)
		s.expectPosition(peer2, 5)
		s.expectPull(peer2, 4, 5)

		time.Sleep(time.Minute)
		s.pullOnce(t.Context(), p)
		time.Sleep(time.Second)

		if got := s.Status().Following; got.Through != "source" || got.Unchanged != time.Second {
			t.Errorf("following = %+v, want a source that has sent records a second ago", got)
		}
	})
}

func TestSlaveDoesNotPullFromItsMaster(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		s, p := newCutOffSlave(t)
		s.meetByGossip(n, scriptedMaster)

		p.pull(t.Context(), followedTerm)
		s.wantDials(scriptedMaster, 0)
	})
}

// A slave has been pulling from peer 2, its source. Peer 3 has no newer records, so it becomes the source only if peer
// 2 does not answer. wantDials counts the dials to peer 3.
func TestOtherPeersAreAskedOnlyIfTheSourceIsIdleOrGone(t *testing.T) {
	for _, tt := range []struct {
		name          string
		idle, answers bool
		wantDials     int
		wantSource    byte
	}{
		{"an active source", false, true, 0, peer2},
		{"an idle source", true, true, 1, peer2},
		{"a source that is gone", false, false, 1, peer3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			gossipBubble(t, func(t *testing.T, n *gossipNet) {
				s, p := newCutOffSlave(t)
				s.meetByGossip(n, peer3)
				s.expectPosition(peer3, 3)

				p.source = scriptedMember(peer2)
				if !tt.idle {
					p.searchAt = s.uptime() + sourceIdleTimeout
				}
				if tt.answers {
					s.expectPosition(peer2, 3)
				}

				p.pull(t.Context(), followedTerm)
				s.wantDials(peer3, tt.wantDials)
				if p.source == nil || p.source.Instance[0] != tt.wantSource {
					t.Errorf("source = %+v, want peer %d", p.source, tt.wantSource)
				}
			})
		})
	}
}

// The source has the same three records as the slave. It is a member of the gossip too, but the search for a better
// source does not dial it again.
func TestIdleSourceIsAskedOnlyForItsPositionAndOnlyOnce(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		s, p := newCutOffSlave(t)
		s.meetByGossip(n, peer2)
		p.source = scriptedMember(peer2)
		s.expectPosition(peer2, 3)

		p.pull(t.Context(), followedTerm)
		s.wantDials(peer2, 1)
	})
}

// A slave accepts no snapshot from another slave. The first pull dials twice, for the position and for the records. The
// second one reports the same reason without a dial.
func TestPeerThatOffersOnlyASnapshotIsNotAskedAgain(t *testing.T) {
	gossipBubble(t, func(t *testing.T, n *gossipNet) {
		s, p := newCutOffSlave(t)
		s.meetByGossip(n, peer2)
		s.expectPosition(peer2, 5)
		s.expectDial(peer2, peerWelcomes(welcomeWithSnapshotAt(peer2, 5)))

		for range 2 {
			if _, stuck := p.pull(t.Context(), followedTerm); stuck != stuckForSnapshot {
				t.Errorf("reason = %q, want %q", stuck, stuckForSnapshot)
			}
		}
		s.wantDials(peer2, 2)
	})
}

func TestSnapshotOfASlaveIsRequestedOnlyIfItsRuleIsSwitchedOff(t *testing.T) {
	for off, want := range map[pullrule.Rule]int{"": 0, pullrule.NoSnapshot: 1} {
		runInBubble(t, fmt.Sprint("off=", off), func(t *testing.T) {
			s, p := newCutOffSlave(t, withPullRuleOff(off))
			s.expectPosition(peer2, 5)
			peer := s.expectDial(peer2, peerWelcomes(welcomeWithSnapshotAt(peer2, 5)))

			p.pullFromPeer(t.Context(), *scriptedMember(peer2), followedTerm)
			if got := len(peer.received(frame.Go)); got != want {
				t.Errorf("requests for the snapshot with the rule %q off = %d, want %d", off, got, want)
			}
		})
	}
}

// The slave has three records. Its peer announces five, but hangs up after it has sent the fourth.
func TestPullThatEndsEarlyIsLoggedAndKeepsItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := newCutOffSlave(t)
		s.expectPosition(peer2, 5)
		s.expectDial(peer2, peerWelcomes(welcomeWithLogUpTo(peer2, 5)), peerSends(frameOfRecords(4, 4)))

		p.pullFromPeer(t.Context(), *scriptedMember(peer2), followedTerm)
		s.wantLogged("A pull from a peer ended early", 1)
		if got := s.Pos().N; got != 4 || p.source == nil {
			t.Errorf("last record = %d and source = %+v, want 4 and the peer", got, p.source)
		}
	})
}

// A peer promises to refuse masters older than the term in a pull's hello. A pull between slaves must cause no such
// promise, so it sends the zero term, unless the rule NoTerm is switched off.
func TestHelloOfAPullNamesNoTerm(t *testing.T) {
	const withRecords = false
	for off, want := range map[pullrule.Rule]Reign{"": {}, pullrule.NoTerm: {Instance: InstanceID{1}}} {
		runInBubble(t, fmt.Sprint("off=", off), func(t *testing.T) {
			s, p := newCutOffSlave(t, withPullRuleOff(off))
			peer := s.expectPosition(peer2, 3)

			p.dialPeer(t.Context(), *scriptedMember(peer2), followedTerm, withRecords)
			if got := peer.receivedHello(t).term; got != want {
				t.Errorf("term in the hello with the rule %q off = %v, want %v", off, got, want)
			}
		})
	}
}

// The slave dials peer 2. It opens a session only if the welcome has that peer's id, and the term that it follows.
func TestSlavePullsOnlyFromTheExpectedPeerInTheSameTerm(t *testing.T) {
	const withRecords = true
	laterTerm := welcomeWithLogUpTo(peer2, 5)
	laterTerm.term.Epoch++

	for _, tt := range []struct {
		name    string
		off     pullrule.Rule
		welcome welcome
		want    bool
	}{
		{"the expected peer", "", welcomeWithLogUpTo(peer2, 5), true},
		{"a restarted peer", "", welcomeWithLogUpTo(peer3, 5), false},
		{"a peer in another term", "", laterTerm, false},
		{"a peer in another term, with the rule off", pullrule.SameTerm, laterTerm, true},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			s, p := newCutOffSlave(t, withPullRuleOff(tt.off))
			s.expectDial(peer2, peerWelcomes(tt.welcome))

			link := p.dialPeer(t.Context(), *scriptedMember(peer2), followedTerm, withRecords)
			if got := link != nil; got != tt.want {
				t.Errorf("a session with %s is opened = %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// The slave has three records of epoch 1, and must not apply the fourth, whose frame names epoch 2.
func TestPullEndsWhenAFrameNamesALaterEpoch(t *testing.T) {
	s, _ := newCutOffSlave(t)
	s.openPull()

	later := scriptedBatch(frame.Live, oplog.BatchHeader{Epoch: 2, First: 4, Count: 1}, scriptedRecords(4, 4))
	if _, err := s.handle(later); !errors.Is(err, errOldMaster) || s.Pos().N != 3 {
		t.Errorf("got %v at record %d, want %v at record 3", err, s.Pos().N, errOldMaster)
	}
}
