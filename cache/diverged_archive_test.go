package cache

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// A slave does not append a pending diverged entry of the archive to its log. A record of its own would take the number
// of the master's next one.
func TestSlaveLogsNoNoteOfTheArchive(t *testing.T) {
	slave := openCache(t)
	slave.mu.Lock()
	defer slave.mu.Unlock()

	note := &divergedEntry{
		divergedID: divergedID{table: archive.Name, key: "remember/1h0m0s/orders"},
		value:      []byte("1 0"),
	}
	slave.pendingDiverged[note.divergedID] = note

	slave.adoptPendingDiverged()
	if slave.local.log.Last() != 0 {
		t.Errorf("the slave has logged %d records, want none", slave.local.log.Last())
	}
}

// A note of the archive, such as a promise to remember ids, decides which other diverged entries are archived. So it is
// moved to the front, while the others have the order of their records.
func TestOnlyNotesOfTheArchiveAreSentFirst(t *testing.T) {
	segment := divergedOfArchive("segment", storeSegment())
	lookalike := storeDiverged(storePromiseKey, "an entry of the default cache", asFinished)
	note := divergedOfArchive(storePromiseKey, "0 0")

	lookalike.originalRecord++
	note.originalRecord += 2

	c := newCache(Config{})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addPendingDiverged([]*divergedEntry{lookalike, note, segment}, storeNoPause)
	got := c.sortedPendingDiverged()
	if want := []*divergedEntry{note, segment, lookalike}; !slices.Equal(got, want) {
		t.Errorf("order = %v, want %v", got, want)
	}
}

func TestMasterCreatesItsArchiveForADivergedNote(t *testing.T) {
	m := newAdoptingMaster(t)
	m.adopt(divergedOfArchive(storePromiseKey, "0 0"))
	if m.archive == nil {
		t.Fatal("the master has no archive")
	}
	if got := storeKeys(m.archive); got != storePromiseKey {
		t.Errorf("the archive has %q, want only the promise", got)
	}
}

// Two masters have written the same promise to their archives. The diverged one, written at 100 ms, replaces the
// master's own if it is later. With a quorum it also has to be committed.
func TestLaterWriteToTheArchiveWinsUnlessItLacksANeededCommit(t *testing.T) {
	const quorum, noQuorum, committed, uncommitted = true, false, true, false
	const own, diverged = "own 0", "diverged 0"
	for _, tt := range []struct {
		name              string
		ownWrittenAt      int64
		quorum, committed bool
		want              string
	}{
		{"it is later", 99, noQuorum, uncommitted, diverged},
		{"it is not later", 100, noQuorum, uncommitted, own},
		{"it is committed", 99, quorum, committed, diverged},
		{"it is not committed", 99, quorum, uncommitted, own},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, func(cfg *Config) { cfg.Quorum = tt.quorum })
			a := m.addCache(archive.Name)
			m.logWrite(a, storePromiseKey, own, tt.ownWrittenAt, asFinished)

			o := divergedOfArchive(storePromiseKey, diverged)
			o.committed = tt.committed
			m.adopt(o)
			if got := string(a.peek(storePromiseKey).value()); got != tt.want {
				t.Errorf("the promise is %q, want %q", got, tt.want)
			}
			if got := m.listed(); got != "" || len(m.cache.emitted(EventOrphans)) > 0 {
				t.Errorf("the entry of the archive is listed (%q) or reported as diverged", got)
			}
		})
	}
}

// The master has evicted a message, and then adopts a finished diverged one. If that is the older of the two, it
// becomes a current entry only if the archive would remember its id. The archive's promise lasts an hour.
func TestMessageOlderThanAnEvictedOneIsMergedOnlyIfTheArchiveWouldKeepIt(t *testing.T) {
	summarizer := func(archivable bool) func([]byte) (archive.Item, bool) {
		return func([]byte) (archive.Item, bool) { return archive.Item{Workflow: "orders"}, archivable }
	}
	onlyEarlierWorkflow := func([]byte) (archive.Item, bool) {
		return archive.Item{Others: []archive.Item{{Workflow: "orders"}}}, false
	}

	for _, tt := range []struct {
		name       string
		evictedAt  int64 // The diverged message was written at 100 ms.
		hasArchive bool
		summarize  func([]byte) (archive.Item, bool)
		now        time.Duration
		want       string
	}{
		{"it is not older", 100, false, nil, 0, "done"},
		{"a promise covers it", 101, true, summarizer(true), 0, "done"},
		{"the promised time is over", 101, true, summarizer(true), 2 * time.Hour, "missing"},
		{"such a value is never archived", 101, true, summarizer(false), 0, "missing"},
		{"an earlier workflow needs the id", 101, true, onlyEarlierWorkflow, 0, "done"},
		{"the time of the earlier workflow is over", 101, true, onlyEarlierWorkflow, 2 * time.Hour, "missing"},
		{"there is no summarizer", 101, true, nil, 0, "missing"},
		{"the default time covers it", 101, false, summarizer(true), 0, "done"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, withWorkflowPrefixes, doneWins)
			m.cache.cfg.Format.Summarize = tt.summarize
			m.clockOffset = tt.now.Milliseconds()
			if tt.hasArchive {
				m.addArchive()
			}
			m.evictMessageOf(tt.evictedAt)

			m.adopt(storeDiverged("k", "done", asFinished))
			if got := m.current("k"); got != tt.want {
				t.Errorf("the entry is %q, want %q", got, tt.want)
			}
		})
	}
}

// A full master has lost its log, and adopts work in flight whose id its archive has. It drops the work in silence only
// if the same workflow has completed it since the fork.
func TestArchiveEndsOnlyTheWorkThatItStandsFor(t *testing.T) {
	type outcome struct {
		entry    string
		warnings int
	}
	resumed := outcome{"orders:v in flight", 0}

	for _, tt := range []struct {
		name, key, workflow, archived string
		isBeforeFork                  bool
		want                          outcome
	}{
		{"it is done", "k", "orders", "done", false, outcome{"missing", 0}},
		{"it is done, and has a second key", "k (orders)", "orders", "done", false, outcome{"missing", 0}},
		{"another workflow is done", "k", "billing", "done", false, resumed},
		{"it was begun again", "k", "orders", "failed", true, resumed},
		{"it may have been begun again", "k", "orders", "failed", false, outcome{"missing", 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			hash := archive.HashOf("k", "")
			m := newAdoptingMaster(t, doneWins, withWorkflowPrefixes)
			m.cache.cfg.Format.Summarize = func([]byte) (archive.Item, bool) {
				return archive.Item{Workflow: "orders", Hash: hash}, true
			}

			segment := archive.Segment{Workflow: []byte(tt.workflow), Outcome: []byte(tt.archived)}
			e := m.logWrite(m.addArchive(), "segment", string(segment.Encode([]archive.Hash{hash})), 200, asFinished)
			if tt.isBeforeFork {
				m.cache.local.forks = map[Reign]fork{termOfEpoch(1): {lastCommonRecord: e.recordNumber}}
			}
			m.loseTrack()

			m.adopt(storeDiverged(tt.key, "orders:v", asInFlight))
			if got := (outcome{m.current(tt.key), len(m.cache.emitted(EventMaybeLost))}); got != tt.want {
				t.Errorf("outcome = %+v, want %+v", got, tt.want)
			}
		})
	}
}

// A master has evicted the record of an id, and adopts a failed delivery of it. Only what the same workflow has ended
// since the fork replaces that failure, whichever key the failure has.
func TestArchiveReplacesOnlyTheFailureThatItStandsFor(t *testing.T) {
	for _, tt := range []struct {
		name, key, workflow string
		isBeforeFork        bool
		want                string
	}{
		{"it is done", "k", "orders", false, "missing"},
		{"it is done, and has a second key", "k (orders)", "orders", false, "missing"},
		{"another workflow is done", "k", "billing", false, "orders:failed"},
		{"it was begun again", "k", "orders", true, "orders:failed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			hash := archive.HashOf("k", "")
			m := newAdoptingMaster(t, doneWins, withWorkflowPrefixes)
			m.cache.cfg.Format.Summarize = func([]byte) (archive.Item, bool) {
				return archive.Item{Workflow: "orders", Hash: hash}, true
			}

			segment := archive.Segment{Workflow: []byte(tt.workflow), Outcome: []byte("done")}
			e := m.logWrite(m.addArchive(), "segment", string(segment.Encode([]archive.Hash{hash})), 200, asFinished)
			lastCommon := e.recordNumber - 1
			if tt.isBeforeFork {
				lastCommon = e.recordNumber
			}

			o := storeDiverged(tt.key, "orders:failed", asFinished)
			o.originalRecord = lastCommon + 1
			m.noteFork(lastCommon, []termSpan{{term: o.term, firstRecord: 1}}, o.originalRecord)
			m.adopt(o)

			if got := m.current(tt.key); got != tt.want {
				t.Errorf("the entry is %q, want %q", got, tt.want)
			}
			if got := m.cache.emitted(EventMaybeLost); len(got) > 0 {
				t.Errorf("the warnings are %v, want none", got)
			}
		})
	}
}
