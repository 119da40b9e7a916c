package cache

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// The archive stores the hashes of ids in segments. One id is in a segment from 10 ms, and twice in one from 20 ms.
func TestArchiveFindsEachSegmentOfAnIDOnceAndTheNewestFirst(t *testing.T) {
	c := newStoreCopy(t)
	segments := c.addArchive()
	id := archive.HashOf("o-1", "")

	old := c.addSegment("old", 10, id)
	twice := c.addSegment("twice", 20, id, archive.HashOf("o-1", "another content"))
	c.addSegment("other", 30, archive.HashOf("o-2", ""))

	// The catalog may name a wrong slot, which can be a free one.
	freeSlot := segments.slots.highWaterMark
	segments.archived.Add(archive.Entry{Key: "wrong", Value: []byte(storeSegment(id)), Number: freeSlot})

	if got := segments.segmentsWith(id); !slices.Equal(got, []*entry{twice, old}) {
		t.Errorf("segments of the id = %v, want %v", got, []*entry{twice, old})
	}
}

func TestRewrittenSegmentLeavesOnlyItsNewIDsInTheCatalog(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addArchive()
	c.addSegment("s", 0, archive.HashOf("o-1", ""))
	c.addSegment("s", 0, archive.HashOf("o-2", ""))

	if got := a.archived.Len(); got != 1 {
		t.Errorf("the catalog has %d ids, want 1", got)
	}
	if len(a.segmentsWith(archive.HashOf("o-2", ""))) != 1 {
		t.Error("the new id is not found")
	}
}

// A master notes that it has written a message's id to a segment of the archive ahead of its eviction. The note is void
// once the message or the segment changes.
func TestEntryIsArchivedAheadOnlyWhileItAndItsSegmentAreUnchanged(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(c storeCopy)
		want   bool
	}{
		{"no change", func(storeCopy) {}, true},
		{"the entry is rewritten", func(c storeCopy) { c.finish("o-1", "again") }, false},
		{"the segment is rewritten", func(c storeCopy) { c.addSegment("s", 0) }, false},
		{"the segment is removed", func(c storeCopy) { c.archive.remove(c.archive.peek("s")) }, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t)
			a := c.addArchive()
			e := c.finish("o-1", "first")
			segment := c.addSegment("s", 0, archive.HashOf("o-1", ""))
			a.archived.ahead[e.slot] = archivedEntry{e.recordNumber, segment.recordNumber, segment.slot}

			tt.change(c)
			if got := a.isArchivedAhead(c.defaultTable().peek("o-1")); got != tt.want {
				t.Errorf("archived ahead = %v, want %v", got, tt.want)
			}
		})
	}
}

// A workflow has promised to remember its ids for an hour (storePromiseKey), and for a second. Without the first
// promise, its segment expires after that second.
func TestSegmentExpiresEarlierAfterTheLongerPromiseIsRemoved(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addArchive()
	c.logWrite(a, "remember/1s/orders", "0 0", 0, asFinished)
	c.addSegment("s", 0, archive.HashOf("o-1", ""))

	a.remove(a.peek(storePromiseKey))
	if !a.rescheduleBatch() {
		t.Fatal("one batch does not schedule two entries")
	}

	a.sweepExpired(2000, a.remove)
	if got := storeKeys(a); got != "remember/1s/orders" {
		t.Errorf("after 2 s the archive has %q, want only the shorter promise", got)
	}
	if got := a.archived.slotsToReschedule; got != 0 {
		t.Errorf("the removal of a segment leaves %d slots to schedule anew, want none", got)
	}
}

func TestCopyWithoutADefaultCacheStoresAPromise(t *testing.T) {
	c := newStoreCopy(t, func(cfg *Config) { cfg.Caches = []Spec{{Name: "other"}} })
	if got := storeKeys(c.addArchive()); got != storePromiseKey {
		t.Errorf("the archive has %q, want the promise", got)
	}
}

// A workflow has promised at the time 0 to remember its ids. A master of an earlier release evicts or expires a message
// without archiving its id, which the copy notes as a loss.
func TestRemovalByAMasterThatIgnoresTheArchiveIsALoss(t *testing.T) {
	for _, tt := range []struct {
		name     string
		rec      oplog.Record
		wantLoss bool
	}{
		{"an eviction", oplog.Record{Op: oplog.OpEvict, WrittenAt: 10}, true},
		{"an expiry", oplog.Record{Op: oplog.OpExpire, WrittenAt: 10}, true},
		{"a removal by a caller", oplog.Record{Op: oplog.OpRemove, WrittenAt: 10}, false},
		{"a newer master", oplog.Record{Op: oplog.OpEvict, WrittenAt: 10, Flags: oplog.FlagKnowsArchive}, false},
		{"an eviction that is not after the promise", oplog.Record{Op: oplog.OpEvict}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, withWorkflowPrefixes)
			a := c.addArchive()
			c.finish("o-1", "orders:done")

			tt.rec.Key = []byte("o-1")
			c.logRecord(tt.rec)
			if losses := a.archived.TakeLosses(10, "a"); (len(losses) > 0) != tt.wantLoss {
				t.Errorf("%d losses are noted, want a loss = %v", len(losses), tt.wantLoss)
			}
		})
	}
}

func TestEvictionIsAppliedWithoutAnArchive(t *testing.T) {
	c := newStoreCopy(t, withWorkflowPrefixes)
	c.finish("o-1", "orders:done")

	c.logOp(oplog.OpEvict, "o-1")
	if got := c.current("o-1"); got != "missing" {
		t.Errorf("the evicted entry is %q, want it missing", got)
	}
}

func TestCopyThatIsTooLargeDropsItsOldestFinishedSegmentsFirst(t *testing.T) {
	c := newStoreCopy(t)
	c.finish("entry", "older than all segments")
	a := c.addArchive()
	c.logWrite(a, "in-flight", storeSegment(), 0, asInFlight)
	c.addSegment("old", 10, archive.HashOf("o-1", ""))
	c.addSegment("new", 20, archive.HashOf("o-2", ""))

	// With an archive the copy may take one and a half times the limit, and it takes a few bytes more than that.
	c.trimToFit(c.totals().memory*2/3 - 2)

	if got, want := storeKeys(a), "in-flight new "+storePromiseKey; got != want {
		t.Errorf("the archive has %q, want %q", got, want)
	}
	if got := storeKeys(c.defaultTable()); got != "entry" {
		t.Errorf("the default cache has %q, want its entry", got)
	}
	if losses := a.archived.TakeLosses(20, "a"); len(losses) != 1 || !c.trimmedAtLoad {
		t.Errorf("%d losses are noted, and trimmed = %v, want 1 and true", len(losses), c.trimmedAtLoad)
	}
}

// A copy with an archive may exceed the limit when it is loaded. With an empty one, a single byte too many evicts an
// entry.
func TestEmptyArchiveDoesNotRaiseTheMemoryLimitAtLoad(t *testing.T) {
	c := newStoreCopy(t, evicting)
	c.addCache(archive.Name)
	c.finish("old", "value")
	c.finish("new", "value")

	c.trimToFit(c.totals().memory - 1)
	if got := storeKeys(c.defaultTable()); got != "new" {
		t.Errorf("the default cache has %q, want only the newer entry", got)
	}
}

// Both segments are written at the time 0, and their workflow has promised to remember its ids for an hour.
func TestEntryOfTheArchiveExpiresByItsPromiseUnlessItIsInFlight(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addArchive()
	finished := c.addSegment("finished", 0)
	inFlight := c.logWrite(a, "in-flight", storeSegment(), 0, asInFlight)

	hour := time.Hour.Milliseconds()
	if got := a.expiresAt(finished); got != hour {
		t.Errorf("the finished segment expires at %d ms, want %d", got, hour)
	}
	if a.expired(inFlight, 2*hour) {
		t.Error("the entry in flight has expired")
	}
}

// The cache is locked during a batch, and each segment has hundreds of hashes to remove from the catalog.
func TestBatchOfExpiryEndsAfterTwoSegments(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addCache(archive.Name)
	for _, key := range []string{"1", "2", "3"} {
		c.addSegment(key, 0)
	}

	if done := a.sweepExpired(1000, a.remove); done || a.len() != 1 {
		t.Errorf("one batch leaves %d of 3 segments, and done = %v, want 1 and false", a.len(), done)
	}
}
