package cache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// scriptedPing returns a ping after the record last, with the two results of replica.digest and no commit point.
func scriptedPing(epoch, last uint64, d digest, contents uint64) []byte {
	fields, _ := binary.Append(nil, binary.BigEndian, []uint64{d.Count, d.Hash, contents, 0})
	return scriptedBatch(frame.Ping, oplog.BatchHeader{Epoch: epoch, First: last, Last: last}, fields)
}

// addScriptedDiverged gives the cache a diverged entry that its master does not have.
func (i *instance) addScriptedDiverged() {
	id := divergedID{table: DefaultName, key: "diverged", term: followedTerm}
	i.pendingDiverged[id] = &divergedEntry{divergedID: id, value: []byte("v"), originalRecord: 7}
}

// Five records arrive in two frames. On the master's stream, the slave sends one ack for the frames that arrive
// together, and frame.End is an error. A pull sends no acks, and ends with frame.End.
func TestStreamIsAcknowledgedAndEndsAsItsModeRequires(t *testing.T) {
	first, second := frameOfRecords(1, 3), frameOfRecords(4, 5)
	repeat := frame.New(frame.Repeat, second[frame.HeaderSize:])
	end := frame.New(frame.End, nil)

	for _, tt := range []struct {
		name     string
		mode     streamMode
		steps    []peerStep
		wantErr  error
		wantAcks []uint64
	}{
		{"separate frames", modeFollow, []peerStep{peerSends(first), peerSends(second)}, io.EOF, []uint64{3, 5}},
		{"frames that arrive together", modeFollow, []peerStep{peerSends(first, second)}, io.EOF, []uint64{5}},
		{"a frame with deltas", modeFollow, []peerStep{peerSends(first, repeat)}, io.EOF, []uint64{5}},
		{"an end from the master", modeFollow, []peerStep{peerSends(first, second, end)}, errMalformed, nil},
		{"a pull", modePull, []peerStep{peerSends(first), peerSends(second), peerSends(end)}, nil, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			link, peer := s.welcomedBy(tt.mode, welcomeWithLogUpTo(scriptedMaster, 5), tt.steps...)

			if err := s.copyFrom(t.Context(), link); !errors.Is(err, tt.wantErr) || s.Pos().N != 5 {
				t.Errorf("got %v at record %d, want %v at record 5", err, s.Pos().N, tt.wantErr)
			}
			if got := peer.acknowledged(); !slices.Equal(got, tt.wantAcks) {
				t.Errorf("acks = %v, want %v", got, tt.wantAcks)
			}
		})
	}
}

// The master's stream has replaced a pull. The final frame of that pull must not make it a success.
func TestPullThatWasReplacedFailsEvenAtItsEnd(t *testing.T) {
	s := openCache(t, withID(1))
	replaced, _ := s.welcomedBy(modePull, welcomeWithLogUpTo(peer2, 3), peerSends(frame.New(frame.End, nil)))
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))

	if err := s.receive(replaced.conn, replaced.frames, modePull); !errors.Is(err, errOldMaster) {
		t.Errorf("receive = %v, want %v", err, errOldMaster)
	}
}

// The disk's writer sends its acks through stream.acker. Neither a pull nor a replaced stream may set that field.
func TestDiskWriterCanAcknowledgeOnlyOnTheCurrentStreamFromTheMaster(t *testing.T) {
	for _, tt := range []struct {
		name           string
		mode           streamMode
		replaced, want bool
	}{
		{"the master's stream", modeFollow, false, true},
		{"a pull", modePull, false, false},
		{"a replaced stream", modeFollow, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			link, _ := s.welcomedBy(tt.mode, welcomeWithLogUpTo(scriptedMaster, 3))
			s.attachStream(link)
			if tt.replaced {
				s.openStream(modeFollow, welcomeWithLogUpTo(peer2, 3))
			}

			_ = s.receive(link.conn, link.frames, tt.mode)
			if got := s.stream.acker != nil; got != tt.want {
				t.Errorf("%s has provided an acker = %v, want %v", tt.name, got, tt.want)
			}
		})
	}
}

// The master sends one frame, and a second later half of the next. The slave sends an ack each time, to show that it is
// alive. Both name record 0, because the snapshot is incomplete.
func TestSlaveAcknowledgesWhileALongFrameOfASnapshotArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		long := frameOfEntries(4, 5)
		link, master := s.welcomedBy(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 5),
			peerSends(frameOfEntries(3)), peerWaits(time.Second), peerSends(long[:len(long)/2]))

		_ = s.copyFrom(t.Context(), link)
		if got, want := master.acknowledged(), []uint64{0, 0}; !slices.Equal(got, want) {
			t.Errorf("acks after one and a half frames = %v, want %v", got, want)
		}
	})
}

// The write that fails is that of the slave's diverged entries if it has any, and otherwise that of an ack.
func TestStreamEndsWhenTheSlaveCannotWrite(t *testing.T) {
	for _, hasDiverged := range []bool{false, true} {
		s := openCache(t, withID(1))
		if hasDiverged {
			s.addScriptedDiverged()
		}

		link, master := s.welcomedBy(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3), peerSends(frameOfRecords(1, 3)))
		master.failNextWrite = true
		if err := s.copyFrom(t.Context(), link); !errors.Is(err, errScriptedWrite) {
			t.Errorf("copyFrom with diverged entries %v = %v, want %v", hasDiverged, err, errScriptedWrite)
		}
	}
}

// A slave with one diverged entry receives two more frames. want lists how many such entries it sends after each.
func TestDivergedEntriesAreSentOnceAndOnlyToTheMaster(t *testing.T) {
	for mode, want := range map[streamMode][]int{modeFollow: {1, 0}, modePull: {0, 0}} {
		t.Run(fmt.Sprint("mode=", mode), func(t *testing.T) {
			s := openCache(t, withID(1))
			s.openStream(mode, welcomeWithLogUpTo(scriptedMaster, 5))
			s.mustHandle(frameOfRecords(1, 3))
			s.addScriptedDiverged()

			var got []int
			for _, n := range []uint64{4, 5} {
				diverged, err := s.handle(frameOfRecords(n, n))
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, len(diverged))
			}
			if !slices.Equal(got, want) {
				t.Errorf("diverged entries sent after each frame in mode %d = %v, want %v", mode, got, want)
			}
		})
	}
}

// A slave is receiving a snapshot from the master of epoch 1 when it promises a term of epoch 2. If that term is
// another instance's, the slave accepts only frames that name a newer epoch.
func TestFrameIsAcceptedUnlessAnotherInstanceHasANewerPromise(t *testing.T) {
	other := Reign{2, InstanceID{2}}
	live := scriptedBatch(frame.Live, oplog.BatchHeader{Epoch: 3, First: 7, Count: 1}, scriptedRecords(7, 7))

	for _, tt := range []struct {
		name     string
		promised Reign
		frame    []byte
		want     error
	}{
		{"records of an older epoch", other, frameOfRecords(7, 7), errOldMaster},
		{"entries, which name no epoch", other, frameOfEntries(3, 4, 5), errOldMaster},
		{"records of a newer epoch", other, live, nil},
		{"a ping of a newer epoch", other, scriptedPing(3, 6, digest{}, 0), nil},
		{"older records of the promised master", Reign{2, followedTerm.Instance}, frameOfRecords(7, 7), nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 6))
			s.promisedTerm = tt.promised

			if _, err := s.handle(tt.frame); !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
}

func TestFrameOfAReplacedStreamDoesNotRaiseTheEpochOfTheNewOne(t *testing.T) {
	const laterEpoch = 5
	s := openCache(t, withID(1))
	ping := scriptedPing(laterEpoch, 0, digest{}, 0)
	replaced, _ := s.welcomedBy(modeFollow, welcomeWithLogUpTo(peer2, 3), peerSends(ping))
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))

	err := s.receive(replaced.conn, replaced.frames, modeFollow)
	if !errors.Is(err, errOldMaster) || s.stream.epoch != followedTerm.Epoch {
		t.Errorf("got %v in epoch %d, want %v in epoch %d", err, s.stream.epoch, errOldMaster, followedTerm.Epoch)
	}
}

// The slave has three of its master's nine records when the frame arrives.
func TestMalformedFrameEndsTheStreamAndMarksTheCopyAsDamaged(t *testing.T) {
	next := oplog.BatchHeader{Epoch: 1, First: 4, Count: 2, Last: 9}
	gap := oplog.BatchHeader{Epoch: 1, First: 5, Count: 1, Last: 9}

	for name, malformed := range map[string][]byte{
		"entries without a snapshot":   frameOfEntries(),
		"deletions without a snapshot": frame.New(frame.Gone, nil),
		"an end without a snapshot":    scriptedSnapshotEnd(3),
		"records with a short header":  frame.New(frame.Live, make([]byte, 8)),
		"records after a gap":          scriptedBatch(frame.Live, gap, scriptedRecords(5, 5)),
		"too few records":              scriptedBatch(frame.Live, next, scriptedRecords(4, 4)),
		"a ping with a short header":   frame.New(frame.Ping, make([]byte, 8)),
	} {
		t.Run(name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.copyUpTo(3)
			s.Follow(followedTerm, addrOfPeer(scriptedMaster))
			s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 9))

			if _, err := s.handle(malformed); !errors.Is(err, errMalformed) || s.copyState != copyDamaged {
				t.Errorf("got %v and the state %d, want %v and a damaged copy", err, s.copyState, errMalformed)
			}
			if got := s.Status().Following; got.Connected || got.Behind != 6 {
				t.Errorf("following = %+v, want a disconnected slave that is 6 records behind", got)
			}
		})
	}
}

func TestPingWithoutACommitPointEndsTheStreamButDamagesNothing(t *testing.T) {
	s := openCache(t, withID(1))
	s.copyUpTo(3)
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))

	ping := scriptedBatch(frame.Ping, oplog.BatchHeader{Epoch: 1, First: 3, Last: 3}, make([]byte, 24))
	if _, err := s.handle(ping); !errors.Is(err, errVersion) || s.copyState >= copyDamaged {
		t.Errorf("got %v and the state %d, want %v and a usable copy", err, s.copyState, errVersion)
	}
}

// A ping carries the master's last record and its digest. The slave has three records, and reports a difference as
// frame.ErrChecksum.
func TestPingCausesAResyncOnlyIfTheLocalCopyDiffersAtTheSameRecord(t *testing.T) {
	log := welcomeWithLogUpTo(scriptedMaster, 3)
	for _, tt := range []struct {
		name    string
		welcome welcome
		last    uint64
		change  func(*digest)
		want    error
	}{
		{"the same digest", log, 3, func(*digest) {}, nil},
		{"another count", log, 3, func(d *digest) { d.Count++ }, frame.ErrChecksum},
		{"another hash", log, 3, func(d *digest) { d.Hash++ }, frame.ErrChecksum},
		{"another record", log, 4, func(d *digest) { d.Hash++ }, nil},
		{"an incomplete snapshot", welcomeWithSnapshotAt(scriptedMaster, 3), 3, func(*digest) {}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.copyUpTo(3)
			s.openStream(modeFollow, tt.welcome)

			d, contents := s.local.digest()
			tt.change(&d)
			if _, err := s.handle(scriptedPing(1, tt.last, d, contents)); !errors.Is(err, tt.want) {
				t.Errorf("a ping with %s: got %v, want %v", tt.name, err, tt.want)
			}
		})
	}
}

func TestRecordsOfATermMakeTheSlaveRefuseOlderMasters(t *testing.T) {
	s := openCache(t, withID(1))
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 3))
	s.mustHandle(frameOfRecords(1, 3))

	if s.promisedTerm != followedTerm {
		t.Errorf("promised term = %v, want %v", s.promisedTerm, followedTerm)
	}
}

func TestCopyBecomesIntactWhenItHasAllRecordsThatTheWelcomeAnnounced(t *testing.T) {
	s := openCache(t, withID(1))
	s.copyUpTo(3)
	s.openStream(modeFollow, welcomeWithLogUpTo(scriptedMaster, 5))

	for _, n := range []uint64{4, 5} {
		s.mustHandle(frameOfRecords(n, n))
		if want := n == 5; s.Integrity().Intact != want || s.CaughtUp() != want {
			t.Errorf("record %d: intact = %v, caught up = %v, want %v", n, s.Integrity().Intact, s.CaughtUp(), want)
		}
	}
}

// The old copy has five records, and the master only three. The slave has still not caught up, because the snapshot has
// yet to arrive.
func TestLongLogOfTheOldCopyDoesNotEndASnapshot(t *testing.T) {
	s := openCache(t, withID(1))
	s.copyUpTo(5)
	s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 3))

	s.checkCatchUpDone()
	if s.stream.state != stateSnapshot {
		t.Errorf("state = %d, want %d", s.stream.state, stateSnapshot)
	}
}

// A copy with three records already exceeds its memory. The next record from the master marks it as too large. A frame
// that skips record 4 counts as damage instead, and a future master's pull ignores the limit.
func TestOnlyAValidFrameFromTheMasterIsCheckedAgainstTheMemoryLimit(t *testing.T) {
	for _, tt := range []struct {
		name      string
		mode      streamMode
		frame     []byte
		wantErr   error
		wantState copyState
	}{
		{"records from the master", modeFollow, frameOfRecords(4, 4), errOutOfMemory, copyTooLarge},
		{"a malformed frame", modeFollow, frameOfRecords(5, 5), errMalformed, copyDamaged},
		{"records for a new master", modePull, frameOfRecords(4, 4), nil, copyUsable},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1))
			s.copyUpTo(3)
			s.limitToLargeEntries(2)
			addLargeEntries(s.local, 5)
			s.openStream(tt.mode, welcomeWithLogUpTo(scriptedMaster, 4))

			if _, err := s.handle(tt.frame); !errors.Is(err, tt.wantErr) || s.copyState != tt.wantState {
				t.Errorf("got %v and the state %d, want %v and %d", err, s.copyState, tt.wantErr, tt.wantState)
			}
		})
	}
}

// The master's log decides whether a cache is partly replicated. A slave with another setting requests no snapshot for
// that.
func TestLocalRemovalsOnlyOnASlaveCauseNoResync(t *testing.T) {
	master := start(t, "a", synchronous)
	slave := start(t, "b", func(cfg *Config) { synchronous(cfg); cfg.Caches[0].LocalRemovals = true })
	master.promote(1)
	slave.Follow(master.term(1), master.Addr())
	master.put("k", "v")
	awaitSameCopy(t, master, slave)

	// Each ping makes the slave compare its digest with the master's.
	before := slave.Status().Following.Silent
	await(t, "some pings", func() bool {
		_, _, until := slave.Standing()
		return until > slave.cfg.Now() && slave.Status().Following.Silent != before
	})

	slave.stop()
	if n := slave.countEvents(EventResync); n != 0 {
		t.Fatalf("got %d resyncs, want none", n)
	}
}

// A slave's entry is altered without a log record. The slave notices that its digest differs from the master's, and
// fetches the copy again.
func TestADifferentCopyIsFetchedAnew(t *testing.T) {
	const subtract, add = -1, 1
	for name, spoil := range map[string]func(*table, *entry){
		"another number": func(x *table, e *entry) {
			x.updateDigest(e, subtract)
			e.recordNumber++
			e.setChecksum()
			x.updateDigest(e, add)
		},
		"another value": func(x *table, e *entry) {
			x.updateDigest(e, subtract)
			e.setValue([]byte("w"))
			e.setChecksum()
			x.updateDigest(e, add)
		},
		"another flag": func(x *table, e *entry) {
			x.updateDigest(e, subtract)
			x.unlink(e)
			e.inFlight = true
			x.link(e)
			e.setChecksum()
			x.updateDigest(e, add)
		},
		"an entry too few": func(x *table, e *entry) { x.remove(e) },
	} {
		runSimulated(t, name, func(t *testing.T, sim *simulation) {
			master, slave := sim.start("a", synchronous), sim.start("b", synchronous)
			master.promote(1)
			slave.Follow(master.term(1), master.Addr())
			master.put("k", "v")
			awaitSameCopy(t, master, slave)

			slave.withReplica(func(r *replica) { spoil(r.tables[0], r.tables[0].peek("k")) })
			await(t, "the event", func() bool { return slave.countEvents(EventResync) == 1 })
			await(t, "equal copies", func() bool {
				return master.sums() == slave.sums()
			})
			awaitSameCopy(t, master, slave)
		})
	}
}
