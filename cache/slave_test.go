package cache

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// followFor follows the scripted master, and waits while the follow loop runs.
func (i *instance) followFor(d time.Duration) {
	i.Follow(followedTerm, addrOfPeer(scriptedMaster))
	i.runLoop(i.runFollowLoop)
	passTime(d)
}

func TestSlaveDialsNoMasterWithoutAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.FollowRelayed(followedTerm)
		s.runLoop(s.runFollowLoop)
		synctest.Wait()

		if len(s.network.dialedAt) > 0 {
			t.Errorf("dials = %v, want none", s.network.dialedAt)
		}
	})
}

// The slave has promised a term of epoch 2, and is then made to follow the master of epoch 1.
func TestSlaveDialsNoMasterOlderThanItsPromise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.promisedTerm = Reign{2, InstanceID{2}}
		s.followFor(time.Second)
		s.wantDials(scriptedMaster, 0)
	})
}

func TestSlaveThatLacksMemoryRequestsTheEntriesAgainLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.copyState = copyTooLarge
		s.copyRetryAt = outOfMemoryRetry

		w := peerWelcomes(welcomeWithLogUpTo(scriptedMaster, 3))
		first := s.expectDial(scriptedMaster, w, peerWaits(time.Hour))
		second := s.expectDial(scriptedMaster, peerWaits(time.Hour))
		s.followFor(outOfMemoryRetry)

		if !first.receivedHello(t).noCopy {
			t.Error("the first hello requests the entries, want no request while memory is short")
		}
		if second.receivedHello(t).noCopy {
			t.Error("the second hello requests no entries, want a request")
		}
	})
}

// Both masters refuse all connections. The pause has grown to its maximum when the slave turns to the second one.
func TestPauseBetweenDialsIsShortAgainForANewMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.followFor(10 * maxRetryPause)

		s.Follow(Reign{2, InstanceID{2}}, addrOfPeer(peer2))
		passTime(2 * minRetryPause)
		if got := s.dials(peer2); len(got) < 2 {
			t.Errorf("the new master was dialled at %v, want at least two dials", got)
		}
	})
}

// A pull adds three records while the slave waits for the master's welcome. The slave drops that connection, and sends
// a new hello without a pause.
func TestSlaveDialsAgainAtOnceIfAPullHasOutdatedItsHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		pull := whileReading(func() { s.copyUpTo(3) })
		s.expectDial(scriptedMaster, pull, peerWelcomes(welcomeWithLogUpTo(scriptedMaster, 3)))
		second := s.expectDial(scriptedMaster, peerWaits(time.Hour))
		s.followFor(0)

		if got := second.receivedHello(t).lastRecord; got != 3 {
			t.Errorf("last record in the second hello = %d, want 3", got)
		}
		s.wantEvents(EventConnected, 0)
	})
}

// The master hangs up after a while. If the stream has lasted longer than maxRetryPause, the second dial follows in the
// same instant.
func TestSlaveDialsAgainAtOnceOnlyAfterALongStream(t *testing.T) {
	for lasts, wantDials := range map[time.Duration]int{maxRetryPause / 2: 1, 2 * maxRetryPause: 2} {
		runInBubble(t, fmt.Sprint("lasts=", lasts), func(t *testing.T) {
			s := openCache(t, withID(1))
			s.expectDial(scriptedMaster, peerWelcomes(welcomeWithLogUpTo(scriptedMaster, 3)), peerWaits(lasts))
			s.followFor(lasts)

			s.wantEvents(EventBroken, 1)
			s.wantDials(scriptedMaster, wantDials)
		})
	}
}

func TestSlaveReportsTheDeathNoticeOfItsMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := Obituary{Instance: followedTerm.Instance, Secret: [32]byte{7}, Age: time.Millisecond}
		want.LastList = Pos{Epoch: 3, N: 17}
		notice, err := binary.Append([]byte("ILHO"), binary.BigEndian, want)
		if err != nil {
			t.Fatal(err)
		}

		s := openCache(t, withID(1))
		s.expectDial(scriptedMaster, peerSends(notice))
		s.followFor(0)

		if got := s.emitted(EventObituary); len(got) != 1 || got[0].Obituary != want {
			t.Errorf("events = %+v, want one with the notice %+v", got, want)
		}
		s.wantEvents(EventRefused, 0)
	})
}

// The test scripts no connection, so the dial is refused.
func TestSlaveReportsThatItsMastersPortIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.followFor(0)
		s.wantEvents(EventRefused, 1)
		s.wantEvents(EventBroken, 0)
	})
}

func TestSlaveCopiesNothingFromAnotherInstanceAtItsMastersAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.expectDial(scriptedMaster, peerWelcomes(welcomeWithLogUpTo(peer2, 3)), peerSends(frameOfRecords(1, 3)))
		s.followFor(0)

		if got := s.Pos(); got != (Pos{}) {
			t.Errorf("position = %v, want an empty copy", got)
		}
	})
}

// The master sends a greeting and its whole log, and hangs up. The slave keeps the greeting, and the fact that it had
// caught up with that master.
func TestSlaveRemembersTheMasterAfterItsStreamHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		w := welcomeWithLogUpTo(scriptedMaster, 3)
		w.greeting = "hi"
		s.expectDial(scriptedMaster, peerWelcomes(w), peerSends(frameOfRecords(1, 3)))
		s.followFor(0)

		s.wantEvents(EventConnected, 1)
		if s.Status().Following.Connected {
			t.Error("the status says connected, want disconnected")
		}
		if got := s.Greeting(w.instance); got != "hi" {
			t.Errorf("the master's greeting = %q, want %q", got, "hi")
		}
		if !s.WasLevel("", w.name, time.Now()) {
			t.Error("WasLevel with the master = false, want true")
		}
	})
}

func TestCancelledSessionDoesNotReplaceTheStream(t *testing.T) {
	s := openCache(t, withID(1))
	late, _ := s.welcomedBy(modeFollow, welcomeWithLogUpTo(peer2, 3))
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	err := s.copyFrom(ctx, late)
	if !errors.Is(err, context.Canceled) || s.stream.sender != followedTerm.Instance {
		t.Errorf("copyFrom = %v with a stream from %v, want context.Canceled and the old stream", err, s.stream.sender)
	}
}

func TestWelcomeWithTooManyCachesEndsTheStream(t *testing.T) {
	s := openCache(t, withID(1))
	w := welcomeWithSnapshotAt(scriptedMaster, 3)
	for len(w.caches) <= MaxCaches {
		w.caches = append(w.caches, w.caches[0])
	}

	link, _ := s.welcomedBy(modeFollow, w)
	if err := s.copyFrom(t.Context(), link); !errors.Is(err, errMalformed) {
		t.Errorf("copyFrom = %v, want %v", err, errMalformed)
	}
}

func TestSnapshotThatCannotBeResumedIsRefused(t *testing.T) {
	s := openCache(t, withID(1))
	w := welcomeWithSnapshotAt(scriptedMaster, 3)
	w.resumesSnapshot = false
	link, _ := s.welcomedBy(modeFollow, w)

	if err := s.copyFrom(t.Context(), link); !errors.Is(err, errVersion) {
		t.Errorf("copyFrom = %v, want %v", err, errVersion)
	}
}

// The slave had received three entries of a snapshot when its stream broke.
func TestInterruptedSnapshotIsContinued(t *testing.T) {
	s := newInterruptedSlave(t)
	s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 6))

	if got := s.stream.incomingSnapshot.totals().entries; got != 3 {
		t.Errorf("entries kept = %d, want 3", got)
	}
}

// A snapshot was interrupted. The next sender offers log records, so the slave no longer waits for a snapshot.
func TestCopyIsUsableAgainIfTheNextSenderContinuesItsLog(t *testing.T) {
	s := newInterruptedSlave(t)
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 6))
	if got := s.Copy(); got.Copying {
		t.Errorf("Copy = %+v, want no snapshot in progress", got)
	}
}

// A slave has a part of a snapshot, and a session that is not its current stream. That session sends no request. If it
// was offered a snapshot, the part remains for the next stream to resume.
func TestReplacedStreamRequestsNothingAndReturnsThePartialSnapshot(t *testing.T) {
	for _, tt := range []struct {
		name     string
		welcome  welcome
		wantKept bool
	}{
		{"a snapshot", welcomeWithSnapshotAt(peer2, 6), true},
		{"log records", welcomeWithLogUpTo(peer2, 6), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newInterruptedSlave(t)
			replaced, peer := s.welcomedBy(modePull, tt.welcome)

			if err := s.requestCopy(replaced); !errors.Is(err, errOldMaster) || len(peer.written) > 0 {
				t.Errorf("requestCopy = %v after sending %x, want %v", err, peer.written, errOldMaster)
			}
			if kept := s.partialSnapshot != nil; kept != tt.wantKept {
				t.Errorf("after an offer of %s the partial snapshot is kept = %v, want %v", tt.name, kept, tt.wantKept)
			}
		})
	}
}

func TestDurableSlaveAcknowledgesTheRecordOnItsDisk(t *testing.T) {
	const received, onDisk = 7, 5
	c := openCache(t).Cache
	c.rule.needsDisk = true
	c.cfg.Now = c.uptime
	master := newScriptedConn()

	acks := acker{cache: c, conn: secure.NewConn(master, false)}
	if err := acks.send(received, onDisk); err != nil {
		t.Fatal(err)
	}

	body := master.received(frame.Ack)[0]
	if len(body) != durableAckSize || binary.BigEndian.Uint64(body[ackSize:]) != onDisk {
		t.Errorf("ack = %x, want %d bytes that end with record %d", body, durableAckSize, onDisk)
	}
}

// The disk has synced five records. The slave reports none of them while it awaits a snapshot or receives no entries,
// or while that disk has failed.
func TestRecordsOnDiskCountOnlyWhileTheCopyFollowsTheLog(t *testing.T) {
	for _, tt := range []struct {
		name   string
		copy   copyState
		stream streamState
		fault  string
		want   uint64
	}{
		{"a usable copy", copyUsable, stateCaughtUp, "", 5},
		{"a copy that awaits a snapshot", copyAwaitsSnapshot, stateSnapshot, "", 0},
		{"a stream without entries", copyUsable, stateNoCopy, "", 0},
		{"a failed disk", copyUsable, stateCaughtUp, "the volume is full", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := openCache(t).Cache
			c.disk = &disk{syncedReplica: c.local, syncedUpTo: 5, lastError: tt.fault}
			c.copyState = tt.copy
			c.stream.state = tt.stream

			if got := c.lastRecordSafeOnDisk(); got != tt.want {
				t.Errorf("last record on disk with %s = %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}

// A slave that lacks memory requests no entries until copyRetryAt. A usable copy requests them even before that time.
func TestRetryTimeIsIgnoredOnceTheCopyIsUsable(t *testing.T) {
	c := openCache(t).Cache
	c.copyRetryAt = time.Hour
	if c.keepsNoCopy() {
		t.Error("keepsNoCopy = true, want false")
	}
}
