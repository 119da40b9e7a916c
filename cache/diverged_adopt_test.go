package cache

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// refusals returns how many diverged entries the events report as refused.
func (m adoptingMaster) refusals() (count int) {
	for _, e := range m.cache.emitted(EventOrphans) {
		if strings.HasPrefix(e.Detail, "refused") {
			count += e.Count
		}
	}
	return count
}

// divergedOfSize returns count finished diverged entries with different keys, and values of this size.
func divergedOfSize(count, size int) (all []*divergedEntry) {
	for n := range count {
		all = append(all, storeDiverged(strconv.Itoa(n), strings.Repeat("v", size), asFinished))
	}
	return all
}

func TestDivergedEntriesAreSentInFramesOfOneSegment(t *testing.T) {
	for _, tt := range []struct{ count, size, wantFrames int }{
		{3, 10, 1},
		{3, oplog.SegmentSize * 2 / 5, 2},
		{1, oplog.SegmentSize + 1, 1},
	} {
		t.Run(fmt.Sprintf("%d of %d bytes", tt.count, tt.size), func(t *testing.T) {
			sink := newScriptedConn()
			if err := sendDiverged(secure.NewConn(sink, false), divergedOfSize(tt.count, tt.size)); err != nil {
				t.Fatal(err)
			}

			if got := len(sink.received(frame.Orphans)); got != tt.wantFrames {
				t.Errorf("%d entries of %d bytes take %d frames, want %d", tt.count, tt.size, got, tt.wantFrames)
			}
		})
	}
}

func TestSendingOfDivergedEntriesEndsAtTheFirstError(t *testing.T) {
	sink := newScriptedConn()
	sink.failNextWrite = true
	err := sendDiverged(secure.NewConn(sink, false), divergedOfSize(2, oplog.SegmentSize))

	if !errors.Is(err, errScriptedWrite) || len(sink.written) > 0 {
		t.Errorf("error = %v, and %d bytes follow, want %v and none", err, len(sink.written), errScriptedWrite)
	}
}

func TestMalformedFrameOfDivergedEntriesIsRejectedAsAWhole(t *testing.T) {
	valid := storeDiverged("k", "v", asFinished).append(nil)
	for name, tail := range map[string][]byte{
		"a truncated cache name":   valid[:3],
		"a truncated record":       valid[:len(valid)-1],
		"a value without a header": (&oplog.Record{Op: oplog.OpDiverged}).Append([]byte{0}),
	} {
		t.Run(name, func(t *testing.T) {
			m := newAdoptingMaster(t)
			err := m.cache.adoptDiverged(InstanceID{}, slices.Concat(valid, tail))

			if !errors.Is(err, errMalformed) || m.listed() != "" {
				t.Errorf("error = %v, and listed = %q, want %v and none", err, m.listed(), errMalformed)
			}
		})
	}
}

func TestLimitOfQueuedDivergedEntriesDoesNotApplyToAWritableMaster(t *testing.T) {
	m := newAdoptingMaster(t)
	body := bytes.Repeat(storeDiverged("k", "v", asFinished).append(nil), maxDiverged+1)
	if err := m.cache.adoptDiverged(InstanceID{}, body); err != nil {
		t.Fatal(err)
	}

	if got := m.listed(); got != "k=v" {
		t.Errorf("listed = %q, want the entry", got)
	}
}

func TestSealedMasterQueuesDivergedEntriesUntilItWritesAgain(t *testing.T) {
	m := newAdoptingMaster(t)
	last := m.cache.Seal().N

	m.adopt(storeDiverged("k", "v", asFinished), divergedOfArchive(storePromiseKey, "0 0"))
	if got := m.log.Last() - last; got != 0 {
		t.Errorf("the sealed master has logged %d records", got)
	}
	if m.cache.revivedAllDiverged {
		t.Error("the sealed master considers the revival of its term done")
	}

	if err := m.cache.Promote(termOfEpoch(2)); err != nil {
		t.Fatal(err)
	}
	m.adoptPending()
	if got := m.listed(); got != "k=v" {
		t.Errorf("listed after the seal is undone = %q, want the entry", got)
	}
}

func TestDivergedEntriesOfACacheThatTheLogLacksAreRefused(t *testing.T) {
	m := newAdoptingMaster(t)
	m.tables = append(m.tables, newTable(Spec{Name: "undeclared"}))

	all := divergedOfSize(2, 1)
	all[0].table = "unknown"
	all[1].table = "undeclared"
	m.adopt(all...)

	if got := m.refusals(); got != 2 || m.listed() != "" {
		t.Errorf("%d are refused, and listed = %q, want 2 and none", got, m.listed())
	}
}

func TestMasterSkipsDivergedEntriesThatItHasOrHasDropped(t *testing.T) {
	m := newAdoptingMaster(t)
	m.finish("same", "v")
	m.list(storeTombstone("dropped"))

	m.adopt(storeDiverged("same", "v", asFinished), storeDiverged("dropped", "v", asFinished))
	if got := m.listed(); got != "" {
		t.Errorf("listed = %q, want none", got)
	}
}

// The master lists one diverged entry, and counts as having the most that it keeps. The new entry k=new may replace a
// finished one, or an older version of itself. Otherwise it is refused.
func TestAtTheLimitANewDivergedEntryHasToReplaceAFinishedOne(t *testing.T) {
	for _, tt := range []struct {
		name         string
		listed       *divergedEntry
		want         string
		wantRefusals int
	}{
		{"a finished entry", storeDiverged("other", "old", asFinished), "k=new", 0},
		{"an entry in flight", storeDiverged("other", "old", asInFlight), "other=old in flight", 1},
		{"an older version in flight", storeDiverged("k", "old", asInFlight), "k=new", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t)
			m.list(tt.listed)
			m.defaultTable().divergedCount = maxDiverged

			o := storeDiverged("k", "new", asFinished)
			o.originalRecord++
			m.adopt(o)
			if got := m.listed(); got != tt.want || m.refusals() != tt.wantRefusals {
				t.Errorf("after %s: listed = %q with %d refusals, want %q with %d",
					tt.name, got, m.refusals(), tt.want, tt.wantRefusals)
			}
		})
	}
}

// The master releases its lock between two batches, and reports them together.
func TestDivergedEntriesAreAdoptedInBatchesOfLimitedCountAndSize(t *testing.T) {
	for name, all := range map[string][]*divergedEntry{
		"many entries":  divergedOfSize(evictionBatchSize+1, 1),
		"large entries": divergedOfSize(3, oplog.SegmentSize*2/3),
	} {
		t.Run(name, func(t *testing.T) {
			m := newAdoptingMaster(t)

			// Each case has one entry more than fits into a batch. Merge runs within a batch, and sees what is left.
			mostPending := 0
			m.cache.cfg.Format.Merge = func(_, _ []byte) ([]byte, bool) {
				mostPending = max(mostPending, len(m.cache.pendingDiverged))
				return nil, false
			}

			m.adopt(all...)
			if mostPending != 1 {
				t.Errorf("the first batch leaves %d pending, want 1", mostPending)
			}

			events := m.cache.emitted(EventOrphans)
			if len(events) != 1 || events[0].Count != len(all) || events[0].Peer != termOfEpoch(1).Instance {
				t.Errorf("events = %+v, want one for %d entries of the former master", events, len(all))
			}
		})
	}
}

// To adopt a diverged entry, the master indexes the records that have finished or removed a key. The index covers the
// whole log, also one of several segments.
func TestCompletionIndexIsBuiltBeforeAdoptionAndFreedWhenUnused(t *testing.T) {
	m := newAdoptingMaster(t)
	m.finish("fills a segment", strings.Repeat("v", oplog.SegmentSize))
	last := m.log.Last()

	m.adopt(storeDiverged("k", "v", asFinished))
	if got := m.cache.completionIndex.indexedUpTo; got != last {
		t.Errorf("the index ends at record %d, want %d", got, last)
	}

	// Twice the lifetime of the index passes.
	m.cache.openedAt = m.cache.openedAt.Add(-2 * completionIndexLifetime)
	m.adoptPending()
	if m.cache.completionIndex.lastByKey != nil {
		t.Error("the index is kept beyond its lifetime")
	}
}

// A pending diverged entry is dropped once the replicated copy has it, either as a current entry or as a diverged one.
func TestSlaveStopsOfferingDivergedEntriesThatItsMasterHas(t *testing.T) {
	m := newAdoptingMaster(t)
	m.finish("same", "v")
	m.list(storeDiverged("listed", "v", asFinished))

	elsewhere := storeDiverged("elsewhere", "v", asFinished)
	elsewhere.table = archive.Name
	m.cache.addPendingDiverged([]*divergedEntry{
		storeDiverged("same", "v", asFinished),
		storeDiverged("listed", "v", asFinished),
		storeDiverged("new", "v", asFinished),
		elsewhere,
	}, storeNoPause)
	m.cache.prunePendingDiverged(storeNoPause)

	var pending []*divergedEntry
	for _, o := range m.cache.pendingDiverged {
		pending = append(pending, o)
	}
	if got, want := describeDiverged(pending), "elsewhere=v, new=v"; got != want {
		t.Errorf("pending = %q, want %q", got, want)
	}
}

// The loops that add and prune pending entries call a pause function before each entry. If that returns false, as
// storeGiveUp does, they stop and return false.
func TestPendingDivergedEntriesStayUnchangedAfterARefusedPause(t *testing.T) {
	m := newAdoptingMaster(t)
	m.finish("k", "v")
	all := []*divergedEntry{storeDiverged("k", "v", asFinished)}

	if m.cache.addPendingDiverged(all, storeGiveUp) || len(m.cache.pendingDiverged) != 0 {
		t.Error("adding goes on after the pause")
	}

	m.cache.addPendingDiverged(all, storeNoPause)
	if m.cache.prunePendingDiverged(storeGiveUp) || len(m.cache.pendingDiverged) != 1 {
		t.Error("pruning goes on after the pause")
	}
}

// Of the pending diverged entries with the same cache, key and term, only that of the latest record is kept.
func TestOfEqualOrphansTheNewestIsKept(t *testing.T) {
	id := divergedID{"c", "k", Reign{1, InstanceID{1}}}
	otherTerm := divergedID{"c", "k", Reign{2, InstanceID{1}}}
	otherCache := divergedID{"d", "k", Reign{1, InstanceID{1}}}

	c := newCache(Config{})
	c.addPendingDiverged([]*divergedEntry{
		{divergedID: id, originalRecord: 5},
		{divergedID: id, originalRecord: 7},
		{divergedID: otherTerm, originalRecord: 1},
		{divergedID: id, originalRecord: 6},
		{divergedID: otherCache, originalRecord: 2},
	}, storeNoPause)

	got := c.pendingDiverged
	if len(got) != 3 || got[id].originalRecord != 7 || got[otherTerm].originalRecord != 1 ||
		got[otherCache].originalRecord != 2 {
		t.Fatalf("pending diverged entries = %+v, want those of the records 7, 1 and 2", got)
	}
}
