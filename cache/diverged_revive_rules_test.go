package cache

import (
	"cmp"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// evictMessageOf writes a finished message with this time, and evicts it. It needs the configuration storeWorkflows.
func (c storeCopy) evictMessageOf(writtenAt int64) {
	c.t.Helper()
	c.logWrite(c.defaultTable(), "evicted", "orders:done", writtenAt, false)
	c.logOp(oplog.OpEvict, "evicted")
}

// loseTrack evicts a message that is newer than the entries of storeDiverged, and drops the log from memory.
func (c storeCopy) loseTrack() {
	c.t.Helper()
	c.evictMessageOf(200)
	c.forgetLog()
}

func TestWriteIsUnacknowledgedOnlyIfItsWriterAwaitedAQuorumInVain(t *testing.T) {
	withPrefixes := func(cfg *Config) {
		cfg.Quorum = true
		cfg.RunPrefix = "run/"
		cfg.PartPrefix = "part/"
	}

	for _, tt := range []struct {
		name      string
		config    func(*Config)
		key       string
		committed bool
		want      bool
	}{
		{"a synchronous write", byQuorum, "k", false, true},
		{"a committed write", byQuorum, "k", true, false},
		{"a write without a quorum", synchronous, "k", false, false},
		{"a run", withPrefixes, "run/1", false, true},
		{"a part", withPrefixes, "part/1", false, true},
		{"an asynchronous write", withPrefixes, "k", false, false},
		{"an asynchronous write without prefixes", func(cfg *Config) { cfg.Quorum = true }, "k", false, false},
	} {
		m := newAdoptingMaster(t, tt.config)
		o := storeDiverged(tt.key, "v", true)
		o.committed = tt.committed

		if got := m.cache.wasNeverAcknowledged(m.defaultTable(), o); got != tt.want {
			t.Errorf("%s: never acknowledged = %v, want %v", tt.name, got, tt.want)
		}
	}
}

// The former master had k in flight, with the value v.
func TestDivergedWorkIsResumedListedOrDropped(t *testing.T) {
	type outcome struct {
		entry, listed string
		warnings      int
	}
	resumed := outcome{"v in flight", "k=v in flight", 0}
	notResumed := outcome{"missing", "k=v in flight", 0}
	localPuts := func(cfg *Config) { cfg.Caches[0].LocalPuts = true }
	localUpdates := func(cfg *Config) { cfg.Caches[0].LocalUpdates = true }
	nothing := func(storeCopy) {}

	for _, tt := range []struct {
		name    string
		config  func(*Config)
		history func(c storeCopy)
		want    outcome
	}{
		{"the master has never had the key", nil, nothing, resumed},
		{"the log shows that another key was evicted", nil, func(c storeCopy) { c.evictMessageOf(200) }, resumed},
		{"the log is gone, but the cache has no limit", nil, storeCopy.forgetLog, resumed},
		{"the log is gone, and a newer message is evicted", nil, storeCopy.loseTrack, outcome{"missing", "k=v", 1}},
		{
			"the log is gone, but the key is in flight",
			nil,
			func(c storeCopy) {
				c.begin("k", "own")
				c.loseTrack()
			},
			outcome{"own in flight", "k=v in flight", 0},
		},
		{"the log has a removal", nil, func(c storeCopy) { c.logOp(oplog.OpRemove, "k") }, outcome{"missing", "", 0}},
		{"the write was never acknowledged", byQuorum, nothing, outcome{"missing", "k=v", 0}},
		{
			"the write was never acknowledged, and the work is finished",
			byQuorum,
			func(c storeCopy) { c.finish("k", "done") },
			outcome{"done", "", 0},
		},
		{"puts are not replicated", localPuts, nothing, notResumed},
		{"updates are not replicated", localUpdates, nothing, notResumed},
	} {
		m := newAdoptingMaster(t, storeWorkflows, tt.config)
		tt.history(m.storeCopy)

		m.adopt(storeDiverged("k", "v", true))
		if got := (outcome{m.current("k"), m.listed(), len(m.emitted(EventMaybeLost))}); got != tt.want {
			t.Errorf("%s: outcome = %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestWorkThatMayBeCompleteCausesOneWarningForAllItsEntries(t *testing.T) {
	for inFlight, want := range map[bool]int{true: 1, false: 0} {
		m := newAdoptingMaster(t, storeWorkflows)
		m.loseTrack()

		m.adopt(storeDiverged("1", "v", inFlight), storeDiverged("2", "v", inFlight))
		if got := len(m.emitted(EventMaybeLost)); got != want {
			t.Errorf("two entries with in flight = %v cause %d warnings, want %d", inFlight, got, want)
		}
	}
}

// This master has finished k in epoch 2, while the master of epoch 3 has begun it at 100 ms.
func TestCompletionInAnOlderTermEndsWorkOnlyIfItsTimeIsLater(t *testing.T) {
	for finishedAt, want := range map[int64]string{100: "v in flight", 101: "done"} {
		m := newAdoptingMaster(t)
		m.logWrite(m.defaultTable(), "k", "done", finishedAt, false)
		m.beginTerm(4)

		o := storeDiverged("k", "v", true)
		o.term = storeTerm(3)
		m.adopt(o)
		if got := m.current("k"); got != want {
			t.Errorf("after a completion at %d ms the entry is %q, want %q", finishedAt, got, want)
		}
	}
}

func TestWriteForADivergedEntryIsLoggedAsAnUpdateIfTheKeyExists(t *testing.T) {
	m := newAdoptingMaster(t)
	last := m.log.Last()
	m.cache.writeForDiverged(m.defaultTable(), "k", nil, 0, true)
	m.cache.writeForDiverged(m.defaultTable(), "k", nil, 0, true)

	var got []oplog.Op
	m.log.Scan(last, func(rec *oplog.Record, _ uint64) { got = append(got, rec.Op) })
	if want := []oplog.Op{oplog.OpPut, oplog.OpUpdate}; !slices.Equal(got, want) {
		t.Errorf("operations = %v, want %v", got, want)
	}
}

func TestFinishedDivergedEntriesAreNotLoggedAgainIfNoneIsInFlight(t *testing.T) {
	m := newAdoptingMaster(t)
	m.list(storeDiverged("k", "v", false))
	last := m.log.Last()

	m.cache.dropDivergedInFlight(m.defaultTable(), "k")
	if got := m.log.Last() - last; got != 0 {
		t.Errorf("%d records are logged, want none", got)
	}
}

func TestListedWorkIsExaminedOnceInATerm(t *testing.T) {
	merges := 0
	m := newAdoptingMaster(t, func(cfg *Config) {
		cfg.Merge = func(_, _ []byte) ([]byte, bool) {
			merges++
			return nil, false
		}
	})
	m.list(storeDiverged("k", "v", true))

	m.adoptPending()
	m.adoptPending()
	if got := m.current("k"); merges != 1 || got != "v in flight" {
		t.Errorf("the entry is %q after %d merges, want it resumed after 1", got, merges)
	}
}

// The role can change whenever the master releases its lock. Here the callback Merge changes it after the first key.
func TestRevivalOfListedWorkStopsWhenTheRoleChanges(t *testing.T) {
	for name, change := range map[string]func(m adoptingMaster){
		"a seal":     func(m adoptingMaster) { m.cache.stopWrites() },
		"a new term": func(m adoptingMaster) { m.addTerm(storeTerm(3), m.log.Last()) },
	} {
		m := newAdoptingMaster(t)
		m.list(storeDiverged("1", "v", true))
		m.list(storeDiverged("2", "v", true))
		m.cache.cfg.Merge = func(_, _ []byte) ([]byte, bool) {
			change(m)
			return nil, false
		}

		m.adoptPending()
		if got := m.defaultTable().len(); got != 1 || m.cache.revivedAllDiverged {
			t.Errorf("after %s, %d are resumed and done = %v, want 1 and false", name, got, m.cache.revivedAllDiverged)
		}
	}
}

func TestRevivalSkipsUndeclaredCachesAndKeysWithoutDivergedEntries(t *testing.T) {
	for name, change := range map[string]func(c storeCopy){
		"an undeclared cache": func(c storeCopy) { c.defaultTable().declaredInLog = false },
		"a removed entry":     func(c storeCopy) { c.removeDiverged(c.defaultTable().diverged["k"][0]) },
	} {
		m := newAdoptingMaster(t)
		m.list(storeDiverged("k", "v", true))
		change(m.storeCopy)

		m.adoptPending()
		if got := m.current("k"); got != "missing" {
			t.Errorf("%s: the entry is %q, want it missing", name, got)
		}
	}
}

// The copy has a term of epoch 2 from record 1, and one of epoch 3 from record 20. A snapshot lacks one of its entries,
// which is record 15 unless a case names another.
func TestSnapshotWarnsOnlyOfEntriesThatCallersHaveReliedOn(t *testing.T) {
	withMaps := func(internal string) func(*Config) {
		return func(cfg *Config) {
			asMaps(false)(cfg)
			synchronous(cfg)
			cfg.Maps.Internal = internal
		}
	}

	for _, tt := range []struct {
		name                        string
		config                      func(*Config)
		fork, commitPoint, record   uint64
		inFlight, completed, relied bool
		snapshotTerms               []termSpan
		want                        int
	}{
		{name: "no common record", want: 1},
		{name: "the copy is too old to compare", snapshotTerms: storeHistory(10, maxRememberedTerms)},
		{name: "the cluster has completed the work", completed: true},
		{name: "the work will be resumed", inFlight: true},
		{name: "unacknowledged, and no common record", config: byQuorum, inFlight: true, want: 1},
		{name: "unacknowledged after commits", config: byQuorum, inFlight: true, fork: 10, commitPoint: 11, want: 1},
		{name: "unacknowledged without commits", config: byQuorum, inFlight: true, fork: 10, record: 25},
		{name: "an asynchronous write", fork: 10},
		{name: "an asynchronous write that is relied on", fork: 10, relied: true, want: 1},
		{name: "a synchronous write", config: synchronous, fork: 10, want: 1},
		{name: "a write up to the fork", config: synchronous, fork: 15},
		{name: "the uncommitted end of a term", config: byQuorum, fork: 10},
		{name: "an entry of a map", config: withMaps("internal"), fork: 10, want: 1},
		{name: "an entry of the internal cache", config: withMaps(DefaultName), fork: 10},
	} {
		m := newAdoptingMaster(t, tt.config)
		m.addTerm(storeTerm(3), 20)
		m.knownCommitPoint = tt.commitPoint
		m.cache.stream.lastCommonRecord = tt.fork
		m.cache.reliedFile.isSet.Store(tt.relied)

		o := storeDiverged("k", "v", tt.inFlight)
		o.originalRecord = cmp.Or(tt.record, 15)
		o.term = m.termAt(o.originalRecord)
		o.workCompleted = tt.completed

		m.cache.reportLostEntries(&replica{terms: tt.snapshotTerms}, []*divergedEntry{o})
		if got := len(m.emitted(EventMaybeLost)); got != tt.want {
			t.Errorf("%s: %d warnings, want %d", tt.name, got, tt.want)
		}
	}
}

// The logs diverge after record 10. This instance last became master with record 20.
func TestTermMayHaveCommitsAfterTheForkUnlessTheCopyKnowsBetter(t *testing.T) {
	own := Reign{Epoch: 3, Instance: storeTerm(2).Instance}
	other := storeTerm(3)

	for _, tt := range []struct {
		name                             string
		span                             termSpan
		ownCommitPoint, knownCommitPoint uint64
		want                             bool
	}{
		{"a term that began before the fork", termSpan{other, 10}, 0, 10, false},
		{"a term that began before the fork, with a later commit", termSpan{other, 10}, 0, 11, true},
		{"a later term of another master", termSpan{other, 30}, 19, 0, true},
		{"an own term without commits", termSpan{own, 20}, 19, 0, false},
		{"an own term with commits", termSpan{own, 20}, 20, 0, true},
		{"an own term before the last promotion", termSpan{own, 15}, 0, 0, true},
	} {
		m := newAdoptingMaster(t, byQuorum)
		m.terms = []termSpan{tt.span}
		m.knownCommitPoint = tt.knownCommitPoint
		m.cache.firstRecordAsMaster = 20
		m.cache.commitPoint = tt.ownCommitPoint

		if got := m.cache.committedTermsAfter(10)[tt.span.term]; got != tt.want {
			t.Errorf("%s: may have commits = %v, want %v", tt.name, got, tt.want)
		}
	}
}
