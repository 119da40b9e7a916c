package cache

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// barrierWarning begins the warning about a transfer that has failed.
const barrierWarning = "Could not fetch all log records"

// wantBarrierToReach runs a Barrier for epoch 2 with these peers, and checks the last record that it reaches.
func (i *instance) wantBarrierToReach(want uint64, ids ...byte) {
	i.t.Helper()
	var peers []netip.AddrPort
	for _, id := range ids {
		peers = append(peers, addrOfPeer(id))
	}

	if got, err := i.Barrier(i.t.Context(), 2, peers); err != nil || got.N != want {
		i.t.Errorf("Barrier = %v, %v, want record %d", got, err, want)
	}
}

// After a barrier for epoch 2, the instance has promised its own term of that epoch, even without peers or records.
func TestBarrierPromisesItsOwnTerm(t *testing.T) {
	s := openCache(t, withID(1))
	s.wantBarrierToReach(0)
	if got, want := s.Promised(), (Reign{2, s.Instance()}); got != want {
		t.Errorf("Promised = %v, want %v", got, want)
	}
}

// Peer 2 sends the records 1 to 5, and peer 3 refuses the connection.
func TestBarrierDoesNotWaitOnceAllPeersHaveAnsweredOrRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.expectPull(peer2, 1, 5)
		s.wantBarrierToReach(5, peer2, peer3)

		if took := s.uptime(); took != 0 {
			t.Errorf("Barrier took %v, want no wait", took)
		}
		s.wantEvents(EventLost, 0)
		s.wantLogged(barrierWarning, 0)
	})
}

// Peer 2 offers three records at once. Peer 3 offers five, later but within the timeout, and is chosen.
func TestBarrierWaitsBrieflyForASlowPeerWithANewerLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		quick := s.expectPull(peer2, 1, 3)
		slow := s.expectPull(peer3, 1, 5)
		slow.steps = append([]peerStep{peerWaits(barrierAnswerTimeout / 4)}, slow.steps...)

		s.wantBarrierToReach(5, peer2, peer3)
		if len(quick.received(frame.Go)) > 0 {
			t.Error("the peer with the older log was asked for records, want only the other one")
		}
		s.wantDials(peer2, 1)
	})
}

func TestCancelledBarrierClosesItsSessionsAndReportsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		answered := s.expectPull(peer2, 1, 5)
		s.expectDial(peer3, peerWaits(time.Hour))

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(barrierAnswerTimeout/4, cancel)
		_, err := s.Barrier(ctx, 2, []netip.AddrPort{addrOfPeer(peer2), addrOfPeer(peer3)})

		if !errors.Is(err, context.Canceled) || !answered.isClosed() {
			t.Errorf("Barrier = %v and session closed = %v, want context.Canceled and true", err, answered.isClosed())
		}
		s.wantEvents(EventLost, 0)
	})
}

// A peer announces five records, and hangs up without sending them. The future master reports them as lost, unless each
// acknowledged put has reached a quorum.
func TestBarrierReportsUnreachableRecordsUnlessAllPutsWaitForAQuorum(t *testing.T) {
	for _, tt := range []struct {
		name                string
		quorum, synchronous bool
		wantEvents          int
	}{
		{"synchronous without a quorum", false, true, 1},
		{"asynchronous with a quorum", true, false, 1},
		{"synchronous with a quorum", true, true, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openCache(t, withID(1), func(cfg *Config) {
					cfg.Quorum = tt.quorum
					cfg.Caches = []Spec{{Name: DefaultName, Synchronous: tt.synchronous}}
				})
				s.expectDial(peer2, peerWelcomes(welcomeWithLogUpTo(peer2, 5)))

				s.wantBarrierToReach(0, peer2)
				s.wantEvents(EventLost, tt.wantEvents)
			})
		})
	}
}

// Peer 2 announces five records, but sends none. The barrier warns, dials peer 3 a second time, and fetches its four.
func TestBarrierTurnsToTheNextPeerIfATransferBringsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.expectDial(peer2, peerWelcomes(welcomeWithLogUpTo(peer2, 5)))
		s.expectPull(peer3, 1, 4)
		s.expectPull(peer3, 1, 4)

		s.wantBarrierToReach(4, peer2, peer3)
		s.wantDials(peer2, 1)
		s.wantLogged(barrierWarning, 1)
	})
}

func TestBarrierAsksAPeerAgainOnlyIfItsTransferBrokeOffWithProgress(t *testing.T) {
	log := welcomeWithLogUpTo(peer2, 5)
	for _, tt := range []struct {
		name      string
		welcome   welcome
		frames    peerStep
		wantAgain bool
	}{
		{"some records", log, peerSends(frameOfRecords(1, 3)), true},
		{"some entries", welcomeWithSnapshotAt(peer2, 5), peerSends(frameOfEntries(3)), true},
		{"nothing", log, peerSends(), false},
		{"some records and an end", log, peerSends(frameOfRecords(1, 3), frame.New(frame.End, nil)), false},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			offer, _ := s.welcomedBy(modePull, tt.welcome, tt.frames)

			again := s.pullFromNewestPeer(t.Context(), []*session{offer}, followedTerm)
			if got := len(again) > 0; got != tt.wantAgain {
				t.Errorf("after %s the peer is asked again = %v, want %v", tt.name, got, tt.wantAgain)
			}
		})
	}
}

func TestCancelledTransferIsNeitherLoggedNorRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := openCache(t, withID(1))
		firstRecords := peerSends(frameOfRecords(1, 3))
		offer, _ := s.welcomedBy(modePull, welcomeWithLogUpTo(peer2, 5), firstRecords, whileReading(cancel))

		if again := s.pullFromNewestPeer(ctx, []*session{offer}, followedTerm); len(again) > 0 {
			t.Errorf("peers to ask again = %v, want none", again)
		}
		s.wantLogged(barrierWarning, 0)
	})
}

// A peer has offered its records to a barrier. If the local copy has changed since, or the offer has waited too long,
// the barrier does not use it, and lists the peer for another dial.
func TestOutdatedOfferIsRequestedAgainWithoutAWarning(t *testing.T) {
	for name, outdate := range map[string]func(*instance){
		"new records":    func(s *instance) { s.copyUpTo(4) },
		"a damaged copy": func(s *instance) { s.copyState = copyDamaged },
		"a long wait":    func(*instance) { time.Sleep(secure.HandshakeTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openCache(t, withID(1))
				s.copyUpTo(3)
				offer, peer := s.welcomedBy(modePull, welcomeWithLogUpTo(peer2, 5))
				outdate(s)

				again := s.pullFromNewestPeer(t.Context(), []*session{offer}, followedTerm)
				if len(again) != 1 || len(peer.written) > 0 {
					t.Errorf("sent %x and asks %v again, want nothing sent and the peer asked", peer.written, again)
				}
				s.wantLogged(barrierWarning, 0)
			})
		})
	}
}

// The copy has three records, but is damaged, so Barrier reports record 0.
func TestDamagedCopyHasNoPositionAfterABarrier(t *testing.T) {
	s := openCache(t, withID(1))
	s.copyUpTo(3)
	s.copyState = copyDamaged
	s.wantBarrierToReach(0)
}

// A hello states how much memory the sender has for entries. A possible successor uses the field memoryLimit, and an
// instance that never becomes master uses witnessLimit.
func TestHelloReportsTheMemoryInTheFieldForTheInstancesRole(t *testing.T) {
	const room = (lowestMaxBytes - lowestMaxBytes/logShareDivisor) / 2
	for _, tt := range []struct {
		name                   string
		follower, noCopy       bool
		wantLimit, wantWitness int64
	}{
		{"a possible successor", false, false, room, 0},
		{"a witness", true, false, 0, room},
		{"a witness without a copy", true, true, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), func(cfg *Config) {
				cfg.Follower = tt.follower
				cfg.NoCopy = tt.noCopy
			})

			h := s.newHello(modeFollow, followedTerm)
			if h.memoryLimit != tt.wantLimit || h.witnessLimit != tt.wantWitness {
				t.Errorf("limits of %s = %d and %d, want %d and %d",
					tt.name, h.memoryLimit, h.witnessLimit, tt.wantLimit, tt.wantWitness)
			}
		})
	}
}

func TestOnlyAHelloToTheMasterHasAGreetingAndDeclinesEntries(t *testing.T) {
	s := openCache(t, withID(1), func(cfg *Config) {
		cfg.Greeting = "hi"
		cfg.NoCopy = true
	})

	if h := s.newHello(modeFollow, followedTerm); h.greeting != "hi" || !h.noCopy {
		t.Errorf("hello to the master = %+v, want a greeting and noCopy", h)
	}
	if h := s.newHello(modePull, followedTerm); h.greeting != "" || h.noCopy {
		t.Errorf("hello of a pull = %+v, want neither a greeting nor noCopy", h)
	}
}

// A slave that has answered a new master's barrier accepts no more records from the old master, although that stream is
// open (PROTOCOL.md §10.6).
func TestBarrierSealsASlave(t *testing.T) {
	system.MostlyWaits(t)
	oldMaster, slave, newMaster := start(t, "a", blocking), start(t, "b", blocking), start(t, "c", blocking)
	oldMaster.promote(1)
	slave.Follow(oldMaster.term(1), oldMaster.Addr())
	await(t, "the slave is in sync", func() bool { return oldMaster.countEvents(EventInStep) == 1 })

	if _, err := newMaster.Barrier(t.Context(), 2, []netip.AddrPort{slave.Addr()}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if err := oldMaster.named().Put(ctx, "late", nil); err == nil {
		t.Error("the old master's put was acknowledged")
	}
	if _, ok := slave.named().Get("late"); ok {
		t.Error("a sealed slave took a record of the old master")
	}

	await(t, "the old master to be told", func() bool { return oldMaster.countEvents(EventDeposed) > 0 })
}

// A master that answers the barrier of a later epoch stops writing, and cannot begin a term below that epoch.
func TestBarrierSealsAMaster(t *testing.T) {
	const barrierEpoch = 5
	master, successor := start(t, "a", nil), start(t, "c", nil)
	master.promote(1)
	master.put("k", "v")

	pos, err := successor.Barrier(t.Context(), barrierEpoch, []netip.AddrPort{master.Addr()})
	if err != nil || pos != master.Pos() {
		t.Fatalf("Barrier = %v, %v, want %v", pos, err, master.Pos())
	}

	if err := master.named().Put(t.Context(), "late", nil); !errors.Is(err, ErrNotMaster) {
		t.Fatalf("Put after the barrier = %v, want %v", err, ErrNotMaster)
	}
	if err := master.Promote(master.term(barrierEpoch - 1)); err == nil {
		t.Fatal("promoted below an epoch that another instance was promised")
	}
	master.promote(barrierEpoch + 1)
}
