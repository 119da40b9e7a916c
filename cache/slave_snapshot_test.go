package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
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
		s := openCache(t, withID(1))
		s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 5))

		if _, err := s.handle(frame.New(kind, make([]byte, 7))); !errors.Is(err, errMalformed) {
			t.Errorf("a short frame of kind %d: got %v, want %v", kind, err, errMalformed)
		}
		if s.partialSnapshot != nil || s.copyState != copyAwaitsSnapshot {
			t.Errorf("a short frame of kind %d has left a partial snapshot, or the state %d", kind, s.copyState)
		}
	}
}

// Five entries arrive half a second apart, so there is an event at the start and after every second entry.
func TestProgressOfASnapshotIsReportedOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openCache(t, withID(1))
		s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 7))
		for n := uint64(3); n <= 7; n++ {
			time.Sleep(time.Second / 2)
			s.mustHandle(frameOfEntries(n))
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
func newDivergedSlave(t *testing.T) *instance {
	s := openCache(t, withID(1))
	s.copyUpTo(5)

	w := welcomeWithSnapshotAt(scriptedMaster, 4)
	w.lastCommonRecord = 4
	s.openStream(modeFollow, w)
	s.mustHandle(frameOfEntries(4, 3))
	return s
}

// The slave's old copy has one entry that the snapshot lacks.
func TestCompleteSnapshotReportsDivergedEntries(t *testing.T) {
	s := newDivergedSlave(t)
	s.mustHandle(scriptedSnapshotEnd(4))

	if got := s.emitted(EventOrphans); len(got) != 1 || got[0].Count != 1 {
		t.Errorf("events = %+v, want one for a single entry", got)
	}
}

// The entries arrive in the order k5, k3, k4. Each is named after the record that has written it.
func TestEntriesOfASnapshotAreEvictedInTheOrderOfTheirWrites(t *testing.T) {
	s := openCache(t, withID(1), evicting)
	s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 5))
	s.mustHandle(frameOfEntries(5, 3, 4), scriptedSnapshotEnd(5))

	if got := s.local.tables[0].victimForMemory().key(); got != "k3" {
		t.Errorf("first entry to evict = %s, want k3", got)
	}
}

// finishSnapshot releases the lock in several pauses, and a pause returns false if the stream has ended meanwhile. Each
// round fails one of these pauses, and the old copy has to stay.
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
	c := openCache(t).Cache
	c.rule.needsDisk = true
	c.disk = &disk{wake: newSignal()}

	c.setReplica(newReplica(&c.cfg))
	if len(c.disk.wake) == 0 {
		t.Error("the disk's writer sleeps on, want it woken")
	}
}

// A slave resumes a snapshot of which it has k3, k4 and k5. The master reports these three versions as gone, but the
// log has rewritten k4 meanwhile, so that entry stays.
func TestResumedSnapshotDeletesOnlyEntriesThatTheLogHasNotChanged(t *testing.T) {
	s := newInterruptedSlave(t)
	s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 6))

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

// A slave that resumes a snapshot lists the entries that it has, and then requests the rest. If the write of the list
// fails, it sends nothing more.
func TestSnapshotIsNotRequestedAfterAnIncompleteListOfReusedEntries(t *testing.T) {
	master := newScriptedConn()
	master.failNextWrite = true

	err := sendReusedEntries(secure.NewConn(master, false), []entryRef{{number: 3}})
	if !errors.Is(err, errScriptedWrite) || len(master.written) > 0 {
		t.Errorf("got %v after sending %x, want %v and no request", err, master.written, errScriptedWrite)
	}
}

// A slave may use twice its limit, which here is room for four entries. It evicts from its old copy to make room for a
// snapshot, and stops if that is too large by itself. It never evicts from maps. The numbers count entries.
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
		t.Run(tt.name, func(t *testing.T) {
			s := openCache(t, withID(1), evicting, func(cfg *Config) {
				if tt.maps {
					cfg.Maps, cfg.Format.ID = &Maps{}, func([]byte) []byte { return nil }
				}
			})
			s.limitToLargeEntries(2)
			addLargeEntries(s.local, tt.old)
			if tt.snapshot > 0 {
				s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 9))
				addLargeEntries(s.stream.incomingSnapshot, tt.snapshot)
			}

			stopped := s.stopIfTooLarge()
			if left := s.local.totals().entries; stopped != tt.wantStop || left != tt.wantOld {
				t.Errorf("stopped = %v with %d old entries, want %v with %d", stopped, left, tt.wantStop, tt.wantOld)
			}
		})
	}
}

// A slave releases its lock now and then while it compares a complete snapshot with its old copy. If it is promoted
// meanwhile, or answers a new master, the old copy stays.
func TestSnapshotThatComesTooLate(t *testing.T) {
	const many = 300_000
	for what, overtake := range map[string]func(a *instance) error{
		"promoted": func(a *instance) error {
			err := a.Promote(a.term(3))
			for i := range many / 2 {
				err = errors.Join(err, a.named().Remove(a.t.Context(), numberedKey(i)))
			}
			return err
		},
		"promised": func(a *instance) error {
			newMaster := InstanceID{9}
			term := Reign{3, newMaster}
			h := hello{mode: modePull, cluster: clusterTag(a.cfg.Cluster), instance: newMaster, term: term}
			f, _, err := a.addFollower(secure.NewConn(newScriptedConn(), false), &h, connNewMaster)
			a.mu.Lock()
			defer a.mu.Unlock()
			delete(a.followers, f) // nobody is there
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			a := start(t, "a", func(cfg *Config) { cfg.Caches, cfg.MaxBytes = []Spec{{Name: DefaultName}}, 4<<30 })
			a.promote(1)
			a.Release()

			end, other := net.Pipe()
			conn := secure.NewConn(end, true)
			defer other.Close()

			done := make(chan error, 1)
			var oldCopy *replica
			a.withReplica(func(r *replica) {
				// The old copy is large, so that the comparison with the empty snapshot has pauses.
				oldCopy = r
				for i := range many {
					r.tables[0].set(nil, numberedKey(i), nil, 1, 1, asFinished)
				}

				a.stream = stream{state: stateSnapshot, mode: modeFollow, conn: conn, sender: InstanceID{8}, epoch: 2}
				a.stream.incomingSnapshot = newReplica(&a.cfg)
				a.stream.incomingSnapshot.log.Restart(1)

				// The goroutine gets the lock in a pause of the comparison.
				go func() { done <- overtake(a) }()
				runtime.Gosched()
				if _, _, err := a.handleFrame(conn, frame.Snapped, make([]byte, 8)); !errors.Is(err, errOldMaster) {
					t.Errorf("end of the snapshot = %v, want %v", err, errOldMaster)
				}
			})

			if err := <-done; err != nil {
				t.Fatal(err)
			}
			a.withReplica(func(now *replica) {
				if now != oldCopy {
					t.Error("the snapshot has replaced the old copy")
				}
			})
		})
	}
}

// A damaged file is set aside whole, including the entries after the damage.
func TestWhatIsBehindADamageIsSetAside(t *testing.T) {
	writer := openCache(t, keptIn(t.TempDir()))
	writer.promote(1)
	for n := range 5 {
		writer.put(fmt.Sprint("k", n), "value")
		writer.disk.save(atStop)
	}

	dir := t.TempDir()
	file := read(t, filepath.Join(writer.cfg.Dir, copyFileName))
	damaged := flipBit(file, bytes.Index(file, []byte("k2value")))
	write(t, filepath.Join(dir, copyFileName), damaged)

	restarted := openCache(t, keptIn(dir))
	restarted.promote(2)
	restarted.disk.save(atStop)
	if files := restarted.SetAside(); len(files) != 1 || !bytes.Equal(read(t, files[0]), damaged) {
		t.Errorf("files set aside = %v, want one with all bytes of the damaged file", files)
	}
}

// A watcher gets ErrLagged when its instance discards the copy for lack of memory.
func TestWatcherOfACopyThatIsGivenUp(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	a.put("k", "v")

	ended := make(chan error)
	go func() { ended <- a.Watch(context.Background(), func([]Change) {}) }()
	await(t, "a watcher", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.logChanged.signalled != nil
	})

	a.Release()
	a.mu.Lock()
	a.cfg.MaxBytes = a.cfg.RingBytes // nothing fits
	discarded := a.stopIfTooLarge()
	a.mu.Unlock()

	if err := <-ended; !discarded || !errors.Is(err, ErrLagged) {
		t.Errorf("discarded = %v and Watch = %v, want true and %v", discarded, err, ErrLagged)
	}
}

// If the old copy and a snapshot do not fit together, the slave continues the snapshot, and keeps the old entries in
// flight.
func TestTheOldCopyGivesWayToTheNewOne(t *testing.T) {
	a := start(t, "a", evictingInLeastMemory)
	a.promote(1)
	value := string(make([]byte, 100<<10))
	if err := a.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	for n := range 100 {
		a.put(fmt.Sprint("k", n), value)
	}
	a.Release()

	c := a.Cache
	c.mu.Lock()
	defer c.mu.Unlock()

	// The snapshot exceeds the limit by a quarter, as when the master evicts while it sends.
	snapshot := newReplica(&c.cfg)
	for n := 0; ; n++ {
		if held := snapshot.totals().memory; held > c.cfg.entryMemoryLimit()+c.cfg.entryMemoryLimit()/4 {
			break
		}
		snapshot.tables[0].set(nil, fmt.Sprint("k", n), []byte(value), uint64(n+1), 0, asFinished)
	}

	c.stream = stream{state: stateSnapshot, incomingSnapshot: snapshot}
	if c.stopIfTooLarge() || c.stream.incomingSnapshot == nil || c.local.tables[0].peek("flight") == nil {
		t.Error("the slave has dropped the snapshot or the entry in flight, want both kept")
	}
}

// The digest that is saved for a record describes the entries after that record, even if the record also drops a
// diverged entry.
func TestDigestOfARecordThatSettles(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)
	if err := a.named().PutInFlight(t.Context(), "flight", []byte("begun")); err != nil {
		t.Fatal(err)
	}

	// The key gets a diverged entry, which is dropped when the entry is finished.
	a.mu.Lock()
	a.logDiverged([]*divergedEntry{{
		divergedID: divergedID{DefaultName, "flight", Reign{Epoch: 1, Instance: InstanceID{9}}},
		value:      []byte("was"), originalRecord: 5, inFlight: true}})
	a.mu.Unlock()

	// The put that finishes the entry has to be the record whose digest is saved.
	for n := a.Pos().N; n < saveDigestEvery-1; n++ {
		a.put("k", "v")
	}
	a.put("flight", "done")

	a.withReplica(func(r *replica) {
		entries := r.tables[0]
		at := Pos{Epoch: 1, N: saveDigestEvery}
		want := digest{Pos: at, Count: entries.replicatedEntries, Hash: entries.contentDigest}

		if got := entries.savedDigests; len(got) != 1 || got[0] != want {
			t.Errorf("saved digests = %+v, want only %+v", got, want)
		}
	})
}

// A slave discards its copy for lack of memory, and then becomes master. It sets aside the file that still has the
// entries, and does not overwrite it.
func TestTheFileOfACopyThatWasGivenUp(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	a.promote(1)
	a.put("k", "v")
	a.disk.save(atStop)
	oldFile := read(t, filepath.Join(a.cfg.Dir, copyFileName))

	// The instance discards its copy, because for a moment nothing fits.
	a.Release()
	a.mu.Lock()
	maxBytes := a.cfg.MaxBytes
	a.cfg.MaxBytes = a.cfg.RingBytes
	a.stopIfTooLarge()
	a.cfg.MaxBytes = maxBytes
	a.mu.Unlock()
	a.disk.save(atStop)

	a.promote(2)
	a.put("other", "v")
	a.disk.save(atStop)
	if files := a.SetAside(); len(files) != 1 || !bytes.Equal(read(t, files[0]), oldFile) {
		t.Errorf("files set aside = %v, want one with the bytes of the old file", files)
	}
}

// A snapshot replaces the copy only when the records that were written during it have arrived too.
func TestASnapshotIsWholeWithItsLastRecord(t *testing.T) {
	b := start(t, "b", nil)
	c := b.Cache
	c.mu.Lock()
	defer c.mu.Unlock()

	// The snapshot begins after record 7.
	conn := secure.NewConn(newScriptedConn(), false)
	c.stream = stream{state: stateCaughtUp, mode: modeFollow, conn: conn}
	if err := c.applyWelcome(&welcome{snapshot: true, snapshotBase: 7,
		caches: []cacheDeclaration{{DefaultName, false}}},
		newReplica(&c.cfg), nil); err != nil {
		t.Fatal(err)
	}
	incoming := c.stream.incomingSnapshot

	receive := func(kind frame.Kind, body []byte) {
		t.Helper()
		if _, _, err := c.handleFrame(conn, kind, body); err != nil {
			t.Fatal(err)
		}
	}

	// It ends at record 9.
	receive(frame.Snapped, []byte{0, 0, 0, 0, 0, 0, 0, 9})
	if c.local == incoming {
		t.Fatal("the snapshot is installed at record 7, want it to wait for record 9")
	}

	// Records 8 and 9 arrive.
	body := make([]byte, oplog.BatchHeaderSize)
	(&oplog.BatchHeader{Epoch: 1, First: 8, Count: 2, Last: 9}).Put(body)
	for range 2 {
		rec := oplog.Record{Op: oplog.OpPut, Key: []byte("k"), Value: []byte("v")}
		body = rec.Append(body)
	}
	receive(frame.Live, body)
	if c.local != incoming || c.local.log.Last() != 9 {
		t.Fatalf("installed = %v at record %d, want true at record 9", c.local == incoming, c.local.log.Last())
	}
}
