package cache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// A copy that receives a dropped diverged entry in a snapshot remembers it, but does not list it for users.
func TestSnapshotCarriesADroppedDivergedEntryAsATombstone(t *testing.T) {
	c := newStoreCopy(t)
	tombstone := storeTombstone("k")
	recordNumber := make([]byte, 8)

	if _, err := c.applyEncoded(tombstone.record(0).Append(recordNumber), 0); err != nil {
		t.Fatal(err)
	}

	if got := c.listed(); got != "" || !c.knowsDiverged(tombstone) {
		t.Errorf("listed = %q, and known = %v, want the entry known but not listed", got, c.knowsDiverged(tombstone))
	}
}

// A stored diverged entry may lack the flag 2, and is then not known to be committed.
func TestDivergedEntryIsCommittedOnlyWithItsFlag(t *testing.T) {
	for flags, want := range map[byte]bool{0: false, 1: false, 2: true, 3: true} {
		header := append(make([]byte, divergedHeaderSize-1), flags)
		o, err := parseDiverged(DefaultName, &oplog.Record{Op: oplog.OpDiverged, Key: []byte("k"), Value: header})
		if err != nil || o.committed != want {
			t.Errorf("the flags %d give %+v and the error %v, want committed = %v", flags, o, err, want)
		}
	}
}

func TestBytesOfAnEmptiedDivergedEntry(t *testing.T) {
	const (
		recordHeader = "\x08\x00\x00" + "\x00\x01" + "\x00\x00\x00\x21" + "\x00\x00\x00\x00\x00\x64"
		epoch        = "\x00\x00\x00\x00\x00\x00\x00\x01"
		instance     = "\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
		original     = "\x00\x00\x00\x00\x00\x00\x00\x05"
		flags        = "\x21"
		stored       = recordHeader + "k" + epoch + instance + original + flags
	)
	want := storeDiverged("k", "", asInFlight)
	want.isEmptied = true

	if got := want.record(0).Append(nil); string(got) != stored {
		t.Errorf("the record is %q, want %q", got, stored)
	}

	var rec oplog.Record
	if _, err := rec.Parse([]byte(stored)); err != nil {
		t.Fatal(err)
	}
	if got, err := parseDiverged(DefaultName, &rec); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the record is read as %+v with the error %v, want %+v", got, err, want)
	}
}

func TestDivergedRecordWithoutAWholeHeaderIsMalformed(t *testing.T) {
	rec := oplog.Record{Op: oplog.OpDiverged, Key: []byte("k"), Value: make([]byte, divergedHeaderSize-1)}
	if err := newStoreCopy(t).applyRecords(rec.Append(nil), 1); !errors.Is(err, errMalformed) {
		t.Errorf("error = %v, want %v", err, errMalformed)
	}
}

// A slave has a diverged entry that a former master wrote as record 5. The log then brings a version of that entry from
// record 4, 5 or 6.
func TestDivergedEntryStaysPendingUntilTheLogHasItsVersionOrANewerOne(t *testing.T) {
	for logged, wantPending := range map[uint64]int{4: 1, 5: 0, 6: 0} {
		t.Run(fmt.Sprint("logged=", logged), func(t *testing.T) {
			c := newStoreCopy(t)
			own := storeDiverged("k", "own", asFinished)
			c.pendingDiverged = map[divergedID]*divergedEntry{own.divergedID: own}

			o := storeDiverged("k", "logged", asFinished)
			o.originalRecord = logged
			c.list(o)
			if got := len(c.pendingDiverged); got != wantPending {
				t.Errorf("after version %d of version 5 is logged, %d are pending, want %d", logged, got, wantPending)
			}
		})
	}
}

// The version of a diverged entry is the record that originally wrote it. The first one here is from record 5.
func TestOnlyANewerVersionReplacesADivergedEntry(t *testing.T) {
	for _, tt := range []struct {
		name    string
		record  uint64
		dropped bool
		want    string
	}{
		{"an older version", 4, false, "k=first"},
		{"the same version", 5, false, "k=first"},
		{"a newer version", 6, false, "k=second"},
		{"a tombstone", 6, true, "k=first"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t)
			c.list(storeDiverged("k", "first", asFinished))

			second := storeDiverged("k", "second", asFinished)
			second.originalRecord = tt.record
			second.dropped = tt.dropped
			c.list(second)
			if got := c.listed(); got != tt.want {
				t.Errorf("after %s: listed = %q, want %q", tt.name, got, tt.want)
			}
		})
	}
}

// A tombstone stands for a dropped diverged entry, and this copy keeps two. A third one displaces one of them, but a
// repeated tombstone or entry displaces none.
func TestTombstoneIsForgottenOnlyForANewEntryAtTheLimit(t *testing.T) {
	const liveEntries = 1
	c := newStoreCopy(t)
	c.maxTombstones = 2
	c.list(storeDiverged("live", "v", asFinished))

	for _, step := range []struct {
		key            string
		wantTombstones int
	}{{"a", 1}, {"b", 2}, {"b", 2}, {"a", 2}, {"c", 2}} {
		c.list(storeTombstone(step.key))
		if got := len(c.diverged) - liveEntries; got != step.wantTombstones {
			t.Fatalf("after %s the copy has %d tombstones, want %d", step.key, got, step.wantTombstones)
		}
	}

	c.list(storeDiverged("live", "v", asFinished))
	if got := len(c.diverged) - liveEntries; got != 2 {
		t.Errorf("after a duplicate the copy has %d tombstones, want 2", got)
	}
}

func TestOnlyFinishedDivergedEntriesCanBeEvictedWhole(t *testing.T) {
	c := newStoreCopy(t)
	finished := storeDiverged("finished", "v", asFinished)
	inFlight := storeDiverged("begun", "v", asInFlight)
	c.list(finished)
	c.list(inFlight)
	c.list(storeTombstone("dropped"))

	if got := describeDiverged(c.divergedEvictionOrder); got != "finished=v" {
		t.Errorf("queued for eviction are %q, want only the finished entry", got)
	}

	want := memoryTotals{
		diverged:          2,
		memory:            finished.memory() + inFlight.memory(),
		inFlight:          entryMemory(len(inFlight.key), 0),
		evictableDiverged: finished.memory() + inFlight.memory() - entryMemory(len(inFlight.key), 0),
	}
	if got := c.totals(); got != want {
		t.Errorf("totals = %+v, want %+v", got, want)
	}
}

// Each round queues a diverged entry for eviction, and makes one obsolete. The queue is purged once it has about a
// batch of these, so only those of the last ten rounds may remain.
func TestEvictionQueueDoesNotGrowWithObsoleteDivergedEntries(t *testing.T) {
	const rounds = evictionBatchSize + 10
	for name, round := range map[string]func(c storeCopy, n int){
		"dropped": func(c storeCopy, n int) {
			c.list(storeDiverged(strconv.Itoa(n), "v", asFinished))
			c.logOp(oplog.OpDropDiverged, strconv.Itoa(n))
		},
		"replaced": func(c storeCopy, n int) {
			o := storeDiverged("k", "v", asFinished)
			o.originalRecord = uint64(n)
			c.list(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newStoreCopy(t)
			c.maxTombstones = rounds
			for n := range rounds {
				round(c, n)
			}

			if got := len(c.divergedEvictionOrder); got > 10 {
				t.Errorf("%d of %d %s entries are still queued, want at most 10", got, rounds, name)
			}
		})
	}
}

// divergedFrom describes the entries that would be lost if newer replaced this copy.
func (c storeCopy) divergedFrom(newer storeCopy, fork uint64) string {
	c.t.Helper()
	all, ok := c.findDiverged(newer.replica, fork, storeNoPause)
	if !ok {
		c.t.Fatal("the search has given up")
	}
	return describeDiverged(all)
}

func TestDivergedEntriesAreTheWritesAfterTheForkThatTheNewerCopyLacks(t *testing.T) {
	old, newer := newStoreCopy(t), newStoreCopy(t)
	old.finish("before", "v")
	fork := old.log.Last()

	old.finish("same", "v")
	newer.finish("same", "v")
	old.finish("differs", "old")
	newer.finish("differs", "new")
	old.begin("lacking", "v")
	old.logWrite(old.addCache("only here"), "other", "v", 0, asFinished)

	if got, want := old.divergedFrom(newer, fork), "differs=old, lacking=v in flight, other=v"; got != want {
		t.Errorf("diverged = %q, want %q", got, want)
	}
}

// A newer copy replaces one that lists diverged entries. Those that were logged after the two logs forked, or at an
// unknown record, would be lost, so they count as diverged again.
func TestListedEntriesAreOfferedAgainUnlessDroppedOrLoggedBeforeTheFork(t *testing.T) {
	old := newStoreCopy(t)
	old.list(storeDiverged("before", "v", asFinished))
	fork := old.log.Last()

	old.list(storeDiverged("after", "v", asFinished))
	old.list(storeDiverged("dropped", "v", asFinished))
	old.logOp(oplog.OpDropDiverged, "dropped")

	// A snapshot has the number 0 for an entry whose record is not known.
	unknown := storeDiverged("unknown", "v", asFinished).record(0).Append(binary.BigEndian.AppendUint64(nil, 0))
	if _, err := old.applyEncoded(unknown, 0); err != nil {
		t.Fatal(err)
	}

	if got, want := old.divergedFrom(newStoreCopy(t), fork), "after=v, unknown=v"; got != want {
		t.Errorf("diverged = %q, want %q", got, want)
	}
}

func TestSearchForDivergedEntriesHasNoLimit(t *testing.T) {
	old := newStoreCopy(t)
	x := old.defaultTable()
	for n := range maxDiverged + 1 {
		x.set(nil, strconv.Itoa(n), nil, old.log.Last(), 0, asFinished)
	}

	if all, _ := old.findDiverged(newStoreCopy(t).replica, 0, storeNoPause); len(all) != maxDiverged+1 {
		t.Errorf("%d entries have diverged, want all %d", len(all), maxDiverged+1)
	}
}

// findDiverged pauses several times, and has to fail if a pause returns false. Each round refuses another pause.
func TestSearchForDivergedEntriesGivesUpAtAnyPause(t *testing.T) {
	old, newer := newStoreCopy(t), newStoreCopy(t)
	fork := old.log.Last()
	old.begin("k", "v")
	old.list(storeDiverged("listed", "v", asFinished))

	for refused := 1; ; refused++ {
		pauses := 0
		_, ok := old.findDiverged(newer.replica, fork, func() bool {
			pauses++
			return pauses != refused
		})

		// Each pause has been refused once, and none was refused in this round.
		if pauses < refused {
			if !ok || pauses == 0 {
				t.Errorf("without a refusal: ok = %v with %d pauses, want true and a pause", ok, pauses)
			}
			return
		}
		if ok {
			t.Errorf("the search succeeds although pause %d has returned false", refused)
		}
	}
}

// A copy without records after the fork has no diverged entries. A search would call storeGiveUp, and fail.
func TestCopyThatEndsAtTheForkIsNotSearched(t *testing.T) {
	old := newStoreCopy(t)
	old.begin("k", "v")

	if all, ok := old.findDiverged(newStoreCopy(t).replica, old.log.Last(), storeGiveUp); !ok || len(all) > 0 {
		t.Errorf("diverged = %q, and ok = %v, want none without any pause", describeDiverged(all), ok)
	}
}

// A search of the log would call storeGiveUp, and markCompletedDiverged would then return false.
func TestLogIsNotSearchedIfItCannotShowCompletedWork(t *testing.T) {
	for _, tt := range []struct {
		name     string
		inFlight bool
		fork     uint64
	}{
		{"the logs share no record", asInFlight, 0},
		{"no entry is in flight", asFinished, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all := []*divergedEntry{storeDiverged("k", "v", tt.inFlight)}
			if !newStoreCopy(t).markCompletedDiverged(all, newStoreCopy(t).replica, tt.fork, storeGiveUp) {
				t.Error("the search has paused, want no search")
			}
		})
	}
}

// The work on k began before the logs forked, and the old copy has written its next step afterwards. If the newer copy
// must have had k and now lacks it, the work was completed there. In case of doubt it stays in flight.
func TestWorkFromBeforeTheForkIsCompletedIfTheNewerCopyProvablyLacksIt(t *testing.T) {
	const completed, unfinished = "k=step completed", "k=step in flight"
	for _, tt := range []struct {
		name   string
		change func(old, newer storeCopy)
		want   string
	}{
		{"the newer copy lacks the key", func(_, _ storeCopy) {}, completed},
		{"the newer copy has the key", func(_, newer storeCopy) { newer.begin("k", "begun") }, unfinished},
		{"the newer copy lacks the cache", func(_, newer storeCopy) { newer.tables = nil }, unfinished},
		{
			"the newer log has not declared the cache",
			func(_, newer storeCopy) { newer.defaultTable().declaredInLog = false },
			unfinished,
		},
		{
			"the newer cache is partly replicated",
			func(_, newer storeCopy) { newer.defaultTable().partlyReplicated = true },
			unfinished,
		},
		{
			"the old cache is partly replicated",
			func(old, _ storeCopy) { old.defaultTable().partlyReplicated = true },
			unfinished,
		},
		{"the old log does not reach the fork", func(old, _ storeCopy) { old.forgetLog() }, unfinished},
		{"the old copy has finished the work", func(old, _ storeCopy) { old.finish("k", "done") }, "k=done"},
		{
			"the old copy has begun the work again",
			func(old, _ storeCopy) {
				old.finish("k", "done")
				old.begin("k", "step")
			},
			unfinished,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			old, newer := newStoreCopy(t), newStoreCopy(t)
			old.begin("k", "begun")
			fork := old.log.Last()
			old.begin("k", "step")

			tt.change(old, newer)
			if got := old.divergedFrom(newer, fork); got != tt.want {
				t.Errorf("diverged = %q, want %q", got, tt.want)
			}
		})
	}
}

// The old copy only lists k as a diverged entry of another master. Its log cannot show that this work began before the
// fork, so k stays in flight although the newer copy lacks it.
func TestOwnLogSaysNothingAboutTheWorkOfAnEntryFromAnotherLog(t *testing.T) {
	old := newStoreCopy(t)
	fork := old.log.Last()
	old.list(storeDiverged("k", "v", asInFlight))

	if got, want := old.divergedFrom(newStoreCopy(t), fork), "k=v in flight"; got != want {
		t.Errorf("diverged = %q, want %q", got, want)
	}
}

// The work on k ends before the logs fork, and begins again afterwards, so it is still in flight. Another kind of
// record for k in between must not count as that new beginning, or the work would seem completed.
func TestOnlyAWriteBeginsFinishedWorkAgain(t *testing.T) {
	old := newStoreCopy(t)
	old.finish("k", "done")
	old.logOp(oplog.OpDropDiverged, "k")
	fork := old.log.Last()
	old.begin("k", "again")

	if got, want := old.divergedFrom(newStoreCopy(t), fork), "k=again in flight"; got != want {
		t.Errorf("diverged = %q, want %q", got, want)
	}
}

// The old copy's log begins at the fork, and the newer copy lacks k. That shows an end of the work only if k was in
// flight at the fork. A failure may have been evicted, and the old copy's retry is then new work.
func TestRetryAfterTheForkIsNewWorkAlthoughTheLogLacksTheFailure(t *testing.T) {
	for _, tt := range []struct {
		name            string
		retriesUpToFork bool
		want            string
	}{
		{"the retry is behind the fork", false, "k=step in flight"},
		{"the retry is the last common record", true, "k=step completed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			old := newStoreCopy(t)
			old.finish("k", "failed")
			if tt.retriesUpToFork {
				old.begin("k", "retried")
			}
			old.forgetLog()
			fork := old.log.Last()

			old.begin("k", "retried")
			old.begin("k", "step")
			if got := old.divergedFrom(newStoreCopy(t), fork); got != tt.want {
				t.Errorf("diverged = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRetryIsForgottenWhenItsWorkEnds(t *testing.T) {
	c := newStoreCopy(t)
	for _, key := range []string{"finished", "removed", "running"} {
		c.finish(key, "failed")
		c.begin(key, "retried")
	}
	c.finish("finished", "done")
	c.logOp(oplog.OpRemove, "removed")

	if got := c.defaultTable().restartedAt; len(got) != 1 || got["running"] == 0 {
		t.Errorf("the noted retries are %v, want only the running one", got)
	}
}

func TestDivergedMessageBelongsToTheAlternateKeyIfAMapEntryHasItsID(t *testing.T) {
	for value, want := range map[string]string{"message id": alternateKey("id"), "another entry": "id"} {
		t.Run(value, func(t *testing.T) {
			c := newStoreCopy(t, asMaps(evictWhenFull))
			c.finish("id", "an entry")

			if got := c.defaultTable().keyOfDiverged(storeDiverged("id", value, asFinished)); got != want {
				t.Errorf("key of the diverged value %q = %q, want %q", value, got, want)
			}
		})
	}
}

// Releases have stored these numbers, so they must never change.
func TestStoredFlagsOfASettledChange(t *testing.T) {
	for flag, want := range map[byte]*divergedEntry{
		16:  {isUnacknowledged: true},
		64:  {isLost: true},
		128: {isDoubtful: true},
	} {
		stored := make([]byte, divergedHeaderSize)
		stored[divergedHeaderSize-1] = flag
		want.value = []byte{}

		if got := want.record(0).Value; string(got) != string(stored) {
			t.Errorf("%+v is stored as %q, want %q", want, got, stored)
		}
		got, err := parseDiverged("", &oplog.Record{Op: oplog.OpDiverged, Value: stored})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the flag %d is read as %+v, %v, want %+v", flag, got, err, want)
		}
	}
}
