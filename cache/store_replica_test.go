package cache

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// A history of maxRememberedTerms may have lost earlier terms, so a copy that ends before it cannot be compared. The
// newer history here begins at epoch 10, and the older one has the epochs 8 and 9, or 9 and 10.
func TestCopyIsTooOldOnlyIfItEndsBeforeATruncatedHistory(t *testing.T) {
	full := storeHistory(10, maxRememberedTerms)
	for _, tt := range []struct {
		name         string
		newer, older []termSpan
		want         bool
	}{
		{"it ends before a full history", full, storeHistory(8, 2), true},
		{"it ends in the first remembered term", full, storeHistory(9, 2), false},
		{"it has no term", full, nil, false},
		{"the newer history is complete", full[:maxRememberedTerms-1], storeHistory(8, 2), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tooOldToCompare(tt.newer, tt.older); got != tt.want {
				t.Errorf("too old = %v, want %v", got, tt.want)
			}
		})
	}
}

func TestCopyRemembersOnlyItsNewestTerms(t *testing.T) {
	r := replica{terms: storeHistory(1, maxRememberedTerms)}
	r.addTerm(termOfEpoch(maxRememberedTerms+1), maxRememberedTerms+1)

	if count, first := len(r.terms), r.terms[0].term.Epoch; count != maxRememberedTerms || first != 2 {
		t.Errorf("the copy has %d terms from epoch %d, want %d from epoch 2", count, first, maxRememberedTerms)
	}
}

// The copy has only the default cache, with the index 0, so the next index is 1.
func TestCacheIndexMustBeTheNextOneAndWithinTheLimit(t *testing.T) {
	c := newStoreCopy(t)
	if err := c.declare(2, "after a gap", false); !errors.Is(err, errMalformed) {
		t.Errorf("error for an index after a gap = %v, want %v", err, errMalformed)
	}

	for n := 1; n < MaxCaches; n++ {
		c.addCache(fmt.Sprint(n))
	}
	if err := c.declare(MaxCaches, "one too many", false); !errors.Is(err, errMalformed) {
		t.Errorf("error for an index above the limit = %v, want %v", err, errMalformed)
	}
}

// A resumed snapshot declares all caches anew, and keeps the tables of its earlier senders.
func TestResumedSnapshotsCannotAddTablesWithoutLimit(t *testing.T) {
	c := newStoreCopy(t)
	for n := 1; n < 2*MaxCaches; n++ {
		c.resumeSnapshot(new(welcome))
		c.addCache(fmt.Sprint(n))
	}

	if err := c.declare(1, "one too many", false); !errors.Is(err, errMalformed) {
		t.Errorf("error = %v, want %v", err, errMalformed)
	}
}

// A record declares the index 0 again, either for the default cache that has it, or for another cache.
func TestCacheLosesItsEntriesOnlyIfItsIndexIsReassigned(t *testing.T) {
	for name, want := range map[string]string{DefaultName: "k", "successor": ""} {
		t.Run(name, func(t *testing.T) {
			c := newStoreCopy(t)
			c.finish("k", "v")

			c.logRecord(oplog.Record{Op: oplog.OpDeclare, Key: []byte(name)})
			x := c.defaultTable()
			if x == nil || !x.configuredLocally {
				t.Fatalf("after a declaration of %s the configured cache is gone", name)
			}
			if got := storeKeys(x); got != want {
				t.Errorf("after a declaration of %s the default cache has %q, want %q", name, got, want)
			}
		})
	}
}

func TestArchiveIsGoneAfterItsIndexIsReassigned(t *testing.T) {
	c := newStoreCopy(t)
	c.logRecord(oplog.Record{Op: oplog.OpDeclare, Cache: c.addArchive().cacheIndex, Key: []byte("successor")})

	if c.archive != nil || c.tableNamed(archive.Name) != nil {
		t.Error("the copy still has an archive")
	}
}

func TestReusedIndexIsThatOfTheLeastRecentlyUsedCacheThatIsNotNeeded(t *testing.T) {
	// Each of these caches is needed: it is configured here, is the archive, or has work in flight.
	c := newStoreCopy(t)
	c.addCache(archive.Name)
	c.logWrite(c.addCache("busy"), "k", "v", 0, asInFlight)
	o := storeDiverged("k", "v", asInFlight)
	o.table = c.addCache("busy on a former master").spec.Name
	c.list(o)

	if got := c.reusableIndex(); got != MaxCaches {
		t.Errorf("the index %d is reusable, want none", got)
	}

	// These three have only finished entries.
	for _, usedAt := range []int64{20, 10, 30} {
		c.logWrite(c.addCache(fmt.Sprint("used at ", usedAt)), "k", "v", usedAt, asFinished)
	}
	if got, want := c.reusableIndex(), int(c.tableNamed("used at 10").cacheIndex); got != want {
		t.Errorf("reusable index = %d, want %d", got, want)
	}
}

func TestMalformedLogRecordsAreRejected(t *testing.T) {
	const idSize, epochSize = 16, 8
	encode := func(op oplog.Op, keySize, valueSize int) []byte {
		return (&oplog.Record{Op: op, Key: make([]byte, keySize), Value: make([]byte, valueSize)}).Append(nil)
	}
	put := encode(oplog.OpPut, 1, 1)
	puts := bytes.Repeat(put, prefetchBatch+1)

	for _, tt := range []struct {
		name    string
		records []byte
		count   uint64
	}{
		{"a term with a long instance id", encode(oplog.OpTerm, idSize+1, epochSize), 1},
		{"a term with a long epoch", encode(oplog.OpTerm, idSize, epochSize+1), 1},
		{"a list of slaves with a partial id", encode(oplog.OpInSync, 0, idSize+1), 1},
		{"fewer records than announced", put, 2},
		{"a truncated record after a whole batch", puts[:len(puts)-1], prefetchBatch + 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t)
			last := c.log.Last()

			if err := c.applyRecords(tt.records, tt.count); !errors.Is(err, errMalformed) {
				t.Errorf("error = %v, want %v", err, errMalformed)
			}
			if c.log.Last() != last {
				t.Error("the log has grown")
			}
		})
	}
}

func TestErrorNamesAnUnknownOperation(t *testing.T) {
	err := newStoreCopy(t).applyRecords((&oplog.Record{Op: 99}).Append(nil), 1)
	if !errors.Is(err, errMalformed) || !strings.Contains(err.Error(), "operation 99") {
		t.Errorf("error = %v, want one about the operation 99", err)
	}
}

func TestMalformedSnapshotRecordsAreRejected(t *testing.T) {
	for name, records := range map[string][]byte{
		"a truncated record number": make([]byte, 7),
		"a removal":                 (&oplog.Record{Op: oplog.OpRemove, Key: []byte("k")}).Append(make([]byte, 8)),
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := newStoreCopy(t).applyEncoded(records, 0); !errors.Is(err, errMalformed) {
				t.Errorf("error = %v, want %v", err, errMalformed)
			}
		})
	}
}

func TestCopyAppliesRecordsWithAnEmptyKey(t *testing.T) {
	c := newStoreCopy(t)
	c.finish("", "first")
	c.finish("", "second")

	if got := c.current(""); got != "second" {
		t.Errorf("value = %q, want the second one", got)
	}
}

// The first put has the record number saveDigestEvery, so the digest after it is saved, and that after the next is not.
func TestSlaveSavesItsDigestsAtFixedRecords(t *testing.T) {
	c := newStoreCopy(t)
	c.log.Restart(saveDigestEvery - 1)
	c.finish("counted", "v")
	want := c.defaultTable().digestAt(c.pos())
	c.finish("later", "v")

	if got := c.defaultTable().savedDigests; len(got) != 1 || got[0] != want {
		t.Errorf("saved digests = %+v, want only %+v", got, want)
	}
}

func TestDigestCoversOnlyFullyReplicatedCaches(t *testing.T) {
	c := newStoreCopy(t)
	c.finish("k", "v")
	partial := c.addCache("partial")
	partial.partlyReplicated = true
	c.logWrite(partial, "k", "v", 0, asFinished)

	if d, _ := c.digest(); d.Count != 1 {
		t.Errorf("the digest counts %d entries, want 1", d.Count)
	}
}

// The record with the greater number wins, in whichever order the records arrive (PROTOCOL.md §10.4).
func TestTheGreaterNumberWins(t *testing.T) {
	cfg := Config{Caches: []Spec{{Name: "c", Eternal: true}}, RingBytes: 1 << 20}
	r := newReplica(&cfg)
	if err := r.declare(0, "c", false); err != nil {
		t.Fatal(err)
	}

	applyRecord := func(op oplog.Op, number uint64, value string) {
		t.Helper()
		if err := r.apply(&oplog.Record{Op: op, Key: []byte("k"), Value: []byte(value)}, number); err != nil {
			t.Fatal(err)
		}
	}

	applyRecord(oplog.OpPut, 60, "new")
	applyRecord(oplog.OpPut, 10, "old")
	applyRecord(oplog.OpRemove, 5, "")
	if e := r.tables[0].peek("k"); e == nil || string(e.value()) != "new" || e.recordNumber != 60 {
		t.Fatalf("entry after older records = %+v, want the value new from record 60", e)
	}

	applyRecord(oplog.OpRemove, 61, "")
	if e := r.tables[0].peek("k"); e != nil {
		t.Fatalf("entry after a newer removal = %+v, want none", e)
	}
}

// A cache that is declared and written to in one frame holds each key once.
func TestDeclaredAndWrittenInOneFrame(t *testing.T) {
	r := newReplica(&Config{RingBytes: 1 << 20})
	var records []byte
	for _, rec := range []oplog.Record{
		{Op: oplog.OpDeclare, Key: []byte("late")},
		{Op: oplog.OpPut, Key: []byte("k"), Value: []byte("1")},
		{Op: oplog.OpUpdate, Key: []byte("k"), Value: []byte("2")},
	} {
		records = rec.Append(records)
	}

	if err := r.applyRecords(records, 3); err != nil {
		t.Fatal(err)
	}
	late := r.tableNamed("late")
	if e := late.peek("k"); late.len() != 1 || e == nil || string(e.value()) != "2" {
		t.Fatalf("got %d entries and k = %v, want only k with the value 2", late.len(), e)
	}
}
