package cache

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

func TestMalformedFrameDiscardsTheSnapshotAndSparesTheOldCopy(t *testing.T) {
	for _, kind := range []frame.Kind{frame.Snapshot, frame.Snapped} {
		s := newScriptedCache(t)
		s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 5))

		if _, err := s.handle(frame.New(kind, make([]byte, 7))); !errors.Is(err, errMalformed) {
			t.Errorf("a short frame of kind %d: got %v, want %v", kind, err, errMalformed)
		}
		if s.partialSnapshot != nil || s.copyState != copyAwaitsSnapshot {
			t.Errorf("a short frame of kind %d has left a partial snapshot, or the state %d", kind, s.copyState)
		}
	}
}

func TestProgressOfASnapshotIsReportedOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScriptedCache(t)
		s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 7))
		for n := uint64(3); n <= 7; n++ {
			time.Sleep(time.Second / 2)
			s.mustHandle(scriptedEntries(n))
		}

		var got []int
		for _, e := range s.emitted(EventSnapshot) {
			got = append(got, e.Count)
		}
		if want := []int{0, 2, 4}; !slices.Equal(got, want) {
			t.Errorf("reported numbers of entries = %v, want %v", got, want)
		}
	})
}

// newDivergedSlave returns a slave that has all entries of a snapshot. Only its old copy has the entry of record 5.
func newDivergedSlave(t *testing.T) *scriptedCache {
	s := newScriptedCache(t)
	s.copyUpTo(5)

	w := scriptedSnapshotWelcome(scriptedMaster, 4)
	w.lastCommonRecord = 4
	s.openStream(modeFollow, w)
	s.mustHandle(scriptedEntries(4, 3))
	return s
}

func TestCompleteSnapshotReportsDivergedEntries(t *testing.T) {
	s := newDivergedSlave(t)
	s.mustHandle(scriptedSnapshotEnd(4))

	if got := s.emitted(EventOrphans); len(got) != 1 || got[0].Count != 1 {
		t.Errorf("events = %+v, want one for a single entry", got)
	}
}

func TestEntriesOfASnapshotAreEvictedInTheOrderOfTheirWrites(t *testing.T) {
	s := newScriptedCache(t)
	s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 5))
	s.mustHandle(scriptedEntries(5, 3, 4), scriptedSnapshotEnd(5))

	if got := s.local.tables[0].victimForMemory().key(); got != "k3" {
		t.Errorf("first entry to evict = %s, want k3", got)
	}
}

func TestSnapshotIsNotInstalledIfAnyPauseEndsItsStream(t *testing.T) {
	for failing := 1; ; failing++ {
		s := newDivergedSlave(t)
		old := s.local
		pauses := 0

		s.mu.Lock()
		installed := s.finishSnapshot(func() bool {
			pauses++
			return pauses != failing
		})
		s.mu.Unlock()

		// Each pause has failed once, and none has failed in this round.
		if pauses < failing {
			if !installed || pauses == 0 {
				t.Errorf("without a failure: installed = %v with %d pauses, want true and a pause", installed, pauses)
			}
			return
		}
		if installed || s.local != old || pauses > failing {
			t.Fatalf("failed pause %d: installed = %v with %d pauses, want to stop", failing, installed, pauses)
		}
	}
}

func TestDurableSlaveWritesANewCopyAtOnce(t *testing.T) {
	c := idleCache()
	c.cfg.Durable = true
	c.disk = &disk{wake: newSignal()}

	c.setReplica(newReplica(&c.cfg))
	if len(c.disk.wake) == 0 {
		t.Error("the disk's writer sleeps on, want it woken")
	}
}

func TestResumedSnapshotDeletesOnlyEntriesThatTheLogHasNotChanged(t *testing.T) {
	s := newInterruptedSlave(t)
	s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 6))

	// The log overwrites one of the three reused entries, and removes another.
	records := scriptedRecord(4).Append(nil)
	records = (&oplog.Record{Op: oplog.OpRemove, Key: []byte("k5")}).Append(records)
	s.mustHandle(scriptedBatch(frame.Live, oplog.BatchHeader{Epoch: 1, First: 7, Count: 2}, records))

	gone, _ := appendRecordNumbers(nil, []uint64{3, 4, 5})
	s.mustHandle(frame.New(frame.Gone, gone), scriptedSnapshotEnd(8))

	if got := s.local.tables[0]; got.len() != 1 || got.peek("k4") == nil {
		t.Errorf("the copy has %d entries, want only k4", got.len())
	}
}

func TestSnapshotIsNotRequestedAfterAnIncompleteListOfReusedEntries(t *testing.T) {
	master := newScriptedConn()
	master.failNextWrite = true

	err := sendReusedEntries(secure.NewConn(master, false), []entryRef{{number: 3}})
	if !errors.Is(err, errScriptedWrite) || len(master.written) > 0 {
		t.Errorf("got %v after sending %x, want %v and no request", err, master.written, errScriptedWrite)
	}
}

// The slave of this test has room for four entries.
func TestMemoryLimitCoversBothCopiesTogetherUnlessTheyAreMaps(t *testing.T) {
	for _, tt := range []struct {
		name          string
		maps          bool
		old, snapshot uint64
		wantStop      bool
		wantOld       int
	}{
		{"two copies that fit one by one", false, 3, 3, false, 1},
		{"too large a snapshot", false, 3, 5, true, 0},
		{"two copies of maps that fit one by one", true, 3, 3, false, 3},
		{"too large a snapshot of maps", true, 3, 5, true, 3},
		{"too large maps without a snapshot", true, 5, 0, true, 5},
	} {
		s := newScriptedCache(t, func(cfg *Config) {
			if tt.maps {
				cfg.Maps = &Maps{MessageID: func([]byte) []byte { return nil }}
			}
		})
		s.limitToLargeEntries(2)
		addLargeEntries(s.local, tt.old)
		if tt.snapshot > 0 {
			s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 9))
			addLargeEntries(s.stream.incomingSnapshot, tt.snapshot)
		}

		stopped := s.stopIfTooLarge()
		if left := s.local.totals().entries; stopped != tt.wantStop || left != tt.wantOld {
			t.Errorf("%s: stopped = %v with %d old entries, want %v with %d",
				tt.name, stopped, left, tt.wantStop, tt.wantOld)
		}
	}
}
