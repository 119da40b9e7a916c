package cache

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// Two masters work during a partition. Afterwards the deposed master's entries in flight are restored on the other one,
// unless that has finished them since.
func TestDivergedEntriesInFlight(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	begin := func(i *instance, key, value string) {
		t.Helper()
		if err := i.named().PutInFlight(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}

	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	begin(a, "both", "begun")
	a.put("again", "of yesterday")
	awaitSameCopy(t, a, b)

	// Both instances work as masters.
	b.Release()
	b.promote(2)
	begin(a, "only a", "1")
	begin(a, "both", "sent by a")
	begin(a, "again", "of today")
	begin(a, "done by b", "1")
	begin(a, "removed", "1")
	b.put("done by b", "done")
	begin(b, "only b", "1")

	// The partition ends. A star marks an entry that was restored from a diverged entry.
	a.Follow(b.term(2), b.Addr())
	want := []string{"again=of today*", "both=sent by a*", "only a=1*", "only b=1", "removed=1*"}
	await(t, "a's entries on b", func() bool { return slices.Equal(b.entriesInFlight(), want) })
	awaitSameCopy(t, b, a)
	if e, _ := b.named().Get("done by b"); e.InFlight || string(e.Value) != "done" {
		t.Errorf("what b has finished is in flight again: %+v", e)
	}

	// Finishing or removing an entry drops its diverged entry too.
	b.put("both", "done")
	if err := b.named().Remove(t.Context(), "removed"); err != nil {
		t.Fatal(err)
	}
	awaitSameCopy(t, b, a)
	for _, i := range []*instance{a, b} {
		var left []string
		for _, o := range i.named().Orphans() {
			left = append(left, o.Key)
		}
		slices.Sort(left)
		if !slices.Equal(left, []string{"again", "only a"}) {
			t.Errorf("%s still has the diverged entries %q", i.cfg.Name, left)
		}
	}

	// The next master does not restore those two entries again.
	b.Release()
	a.promote(3)
	if got := a.entriesInFlight(); !slices.Equal(got, []string{"again=of today*", "only a=1*", "only b=1"}) {
		t.Errorf("the next master has %q in flight", got)
	}
}

// If the master has finished a key, it drops a diverged entry in flight for that key. It keeps a finished diverged
// entry, so that an operator can inspect it.
func TestFinishedOrphanStays(t *testing.T) {
	master, slave := start(t, "a", nil), start(t, "b", nil)
	master.promote(3)
	slave.Follow(master.term(3), master.Addr())
	master.put("k", "of a")

	adoptFromEpoch := func(epoch byte, value string, inFlight bool) {
		t.Helper()
		o := &divergedEntry{divergedID: divergedID{DefaultName, "k", Reign{uint64(epoch), InstanceID{epoch}}},
			value:          []byte(value),
			originalRecord: 5, inFlight: inFlight}
		if err := master.adoptDiverged(InstanceID{}, o.append(nil)); err != nil {
			t.Fatal(err)
		}
	}

	adoptFromEpoch(1, "finished", asFinished)
	adoptFromEpoch(2, "in flight", asInFlight)
	adoptFromEpoch(2, "in flight", asInFlight) // another slave has it too

	awaitSameCopy(t, master, slave)
	for _, i := range []*instance{master, slave} {
		if all := i.named().Orphans(); len(all) != 1 || string(all[0].Value) != "finished" {
			t.Errorf("%s has the diverged entries %+v, want only the finished one", i.cfg.Name, all)
		}
	}
}

// A new master restores the diverged entries in flight that a master of an earlier release has only listed.
func TestOrphansOfAnEarlierReleaseAreInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)

	// Log the diverged entry without restoring it, as that release did.
	a.withReplica(func(r *replica) {
		o := &divergedEntry{divergedID: divergedID{DefaultName, "o-17", Reign{1, InstanceID{9}}}, value: []byte("v"),
			originalRecord: 5,
			inFlight:       true}
		rec := o.record(0)
		if err := r.addDiverged(r.tables[0], rec, r.log.Append(rec)); err != nil {
			t.Error(err)
		}
	})

	a.promote(2)
	if !slices.Equal(a.entriesInFlight(), []string{"o-17=v*"}) {
		t.Errorf("in flight are %q, want the restored entry o-17", a.entriesInFlight())
	}
}

// WalkInFlight can be resumed after any key, and visits each entry in flight exactly once.
func TestWalkInFlight(t *testing.T) {
	a := start(t, "a", nil)
	a.promote(1)

	// A third of the entries is finished, a third stays in flight, and a third is removed.
	want := map[string]bool{}
	for n := range 3000 {
		key := fmt.Sprint("k", n)
		if err := a.named().PutInFlight(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
		switch n % 3 {
		case 0:
			a.put(key, "done")
		case 1:
			want[key] = true
		default:
			if err := a.named().Remove(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
	}

	// Walk in pages of 700 entries.
	for after, more := "", true; more; {
		n := 0
		more = false
		a.named().WalkInFlight(after, func(e *Entry) bool {
			if !want[e.Key] || !e.InFlight {
				t.Fatalf("%+v comes twice, or is not in flight", e)
			}
			delete(want, e.Key)
			after, more = e.Key, true
			n++
			return n < 700
		})
	}
	if len(want) > 0 {
		t.Errorf("%d are missing", len(want))
	}
}

// A deposed master's entry in flight is restored even if the successor has a finished entry with the same value.
func TestDivergedEntryWithTheSameValue(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(1)
	b.Follow(a.term(1), a.Addr())
	a.put("backup", "daily")
	awaitSameCopy(t, a, b)

	// Instance b takes over, while a keeps writing.
	b.Release()
	b.promote(2)
	for _, key := range []string{"backup", "other"} {
		if err := a.named().PutInFlight(t.Context(), key, []byte("daily")); err != nil {
			t.Fatal(err)
		}
	}

	a.Follow(b.term(2), b.Addr())
	await(t, "a's entries on b", func() bool { return len(b.entriesInFlight()) > 0 })
	if got, want := b.entriesInFlight(), []string{"backup=daily*", "other=daily*"}; !slices.Equal(got, want) {
		t.Errorf("in flight are %q, want %q", got, want)
	}
}

// A former master returns with work in flight. The cluster has finished that work, but has evicted its entry and
// dropped its records from memory. The master cannot know the outcome, so it warns, and does not resume the work.
func TestWorkOfLongAgoIsOnlyListed(t *testing.T) {
	var warned atomic.Bool
	a := start(t, "a", func(cfg *Config) {
		cfg.Caches, cfg.RingBytes = []Spec{{Name: DefaultName, MaxEntries: 10}}, 4<<20
		cfg.OnEvent = func(e Event) { warned.CompareAndSwap(false, e.Type == EventMaybeLost) }
	})

	a.promote(2)
	a.put("o-1", "done")
	for n := range 100 {
		a.put(fmt.Sprint("later-", n), string(make([]byte, 100_000)))
	}
	a.change("forget")

	o := &divergedEntry{divergedID: divergedID{DefaultName, "o-1", Reign{1, InstanceID{9}}},
		originalRecord: 5, inFlight: true}
	if err := a.adoptDiverged(InstanceID{}, o.append(nil)); err != nil {
		t.Fatal(err)
	}

	if flying, listed := a.entriesInFlight(), a.named().Orphans(); len(flying) > 0 || len(listed) != 1 {
		t.Fatalf("in flight are %q, and %d are listed, want none and 1", flying, len(listed))
	}
	await(t, "the warning", warned.Load)
}

// A deposed master returns with five entries in flight. Its successor has finished or removed three of them, so only
// "again" and "new" are restored (marked by a star). Large values push records out of the log in memory, the ring.
func TestEndedWorkIsNotRevived(t *testing.T) {
	const roomForOne, roomForAll, smallValue = 1, 100, 1
	t.Run("evicted", func(t *testing.T) { checkRevived(t, roomForOne, smallValue, "again=a*", "new=a*") })
	t.Run("beyond the ring", func(t *testing.T) { checkRevived(t, roomForAll, MaxValue, "again=a*", "new=a*") })
	t.Run("evicted beyond the ring", func(t *testing.T) { checkRevived(t, roomForOne, MaxValue, "again=a*", "new=a*") })
}

// checkRevived lets a deposed master return to a cache of so many entries, which has written three values of a size.
func checkRevived(t *testing.T, entries, size int, want ...string) {
	small := func(cfg *Config) {
		cfg.Caches, cfg.RingBytes = []Spec{{Name: DefaultName, MaxEntries: entries, Eternal: true}}, 1<<20
	}
	deposed, successor := start(t, "a", small), start(t, "b", small)
	deposed.promote(1)
	deposed.write("begun", asInFlight, "long ago")
	deposed.put("again", "of yesterday")
	deposed.lead(1, successor)

	successor.Release()
	successor.promote(2)
	deposed.write("a", asInFlight, "long ago", "removed", "evicted", "again", "new")

	// The successor ends the work of three of those keys.
	if err := successor.named().Remove(t.Context(), "long ago"); err != nil {
		t.Fatal(err)
	}
	successor.write(string(make([]byte, size)), asFinished, "1", "2", "3") // Large ones displace that removal.
	successor.write("b", asInFlight, "removed")
	if err := successor.named().Remove(t.Context(), "removed"); err != nil {
		t.Fatal(err)
	}
	successor.write("done", asFinished, "evicted", "4")

	if got := deposed.returnTo(successor); !slices.Equal(got, want) {
		t.Errorf("in flight are %q, want %q", got, want)
	}
}

// Diverged work is restored only if its writer may have acted on it. Work whose writer waited for a commit in vain is
// only listed. The writer of a run waits even in an asynchronous cache.
func TestUnacknowledgedWorkIsOnlyListed(t *testing.T) {
	async := func(cfg *Config) { cfg.Quorum, cfg.Format.RunPrefix = true, "run/" }
	for name, tt := range map[string]struct {
		config func(*Config)
		voters Voters
		want   []string
	}{
		"synchronous":  {byQuorum, withVoters(), nil},
		"asynchronous": {async, withVoters(), []string{"k=a*"}},
		"committed":    {byQuorum, alone(), []string{"k=a*", "run/1=a*"}},
	} {
		runSimulated(t, name, func(t *testing.T, sim *simulation) {
			a, b := sim.start("a", tt.config), sim.start("b", tt.config)
			a.promote(1)
			a.lead(1, b)

			// Instance b takes over. The voters decide whether a still commits its writes.
			b.Release()
			await(t, "b has left", func() bool { return len(a.Status().Followers) == 0 })
			b.promote(2)
			a.write("a", asInFlight, "k", "run/1")
			a.SetVoters(tt.voters)

			a.returnTo(b)
			b.promote(3)
			got, listed := b.entriesInFlight(), len(b.named().Orphans())
			if !slices.Equal(got, tt.want) || listed != 2 {
				t.Errorf("in flight are %q and %d are listed, want %q and 2", got, listed, tt.want)
			}
		})
	}
}

// A deposed master warns of a loss only if a caller may have relied on the writes that its successor lacks.
func TestLostTerms(t *testing.T) {
	commitAlone := func(a *instance) {
		a.promote(2)
		a.SetVoters(alone())
		a.put("k", "v")
	}
	for _, tt := range []struct {
		name   string
		config func(*Config)
		write  func(a *instance)
		want   int
	}{
		{"a term with commits", byQuorum, commitAlone, 1},
		{"no quorum, so it is adopted", combined(synchronous, doneWins), commitAlone, 0},
		{"no quorum, nobody relies on commits", doneWins, commitAlone, 0},
		{"nobody relies on commits", func(cfg *Config) { cfg.Quorum = true }, commitAlone, 0},
		{"the committed end of a term", byQuorum, func(a *instance) { a.SetVoters(alone()); a.put("k", "v") }, 1},
		{"the uncommitted end of a term", byQuorum, func(a *instance) {
			a.SetVoters(withVoters())
			a.pendingPut("k", "v")
		}, 0},
		{"a term without commits", byQuorum, func(a *instance) {
			a.SetVoters(withVoters())
			a.promote(2)
			a.SetVoters(withVoters())
			a.pendingPut("k", "v")
		}, 0},
	} {
		runSimulated(t, tt.name, func(t *testing.T, sim *simulation) {
			a, b := sim.start("a", tt.config), sim.start("b", tt.config)
			a.promote(1)
			a.SetVoters(alone())
			a.lead(1, b)
			a.awaitAck(b)

			// Instance b leaves. Without a quorum, the record of its leaving stays uncommitted.
			a.SetVoters(withVoters())
			b.Release()
			await(t, "b has left", func() bool { return len(a.Status().Followers) == 0 })
			tt.write(a)

			// Instance b takes over without those writes, and a follows it.
			b.promote(3)
			a.Follow(b.term(3), b.Addr())
			await(t, "the entry has diverged", func() bool { return a.countEvents(EventOrphans) > 0 })
			if got := a.countEvents(EventMaybeLost); got != tt.want {
				t.Errorf("%d warnings of a loss, want %d", got, tt.want)
			}
		})
	}
}

// A slave learns the commit point even from a master that never pauses, and still has it after a crash.
func TestSlaveStoresTheCommitPoint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	neverIdle := func(cfg *Config) { byQuorum(cfg); cfg.SocketTimeout = time.Hour }
	master, slave := start(t, "a", neverIdle), start(t, "b", durableIn(dir))
	master.SetVoters(withVoters(slave))
	master.promote(1)
	master.lead(1, slave)

	master.put("k", "v")
	want := master.Pos().N
	await(t, "the commit point is stored", func() bool {
		master.put("busy", "v")
		stored, _ := slave.disk.readPositionFile(committedFileName)
		return stored.Pos.N >= want
	})

	if got := openCache(t, durableIn(dirAfterCrash(t, dir))).local.knownCommitPoint; got < want {
		t.Errorf("after a crash the commit point is %d, want at least %d", got, want)
	}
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
		cfg.Format.RunPrefix = "run/"
		cfg.Format.PartPrefix = "part/"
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
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, tt.config)
			o := storeDiverged(tt.key, "v", asInFlight)
			o.committed = tt.committed

			if got := m.cache.wasNeverAcknowledged(m.defaultTable(), o); got != tt.want {
				t.Errorf("never acknowledged = %v, want %v", got, tt.want)
			}
		})
	}
}

// The master adopts the diverged entry k=v in flight. It drops the entry if the work is known to have ended, and only
// lists it if the work may have ended or was never acknowledged. Otherwise it resumes the work, if the cache is
// replicated.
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
			outcome{"own in flight", "k=v in flight", 1}, // The value v is lost.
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
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, withWorkflowPrefixes, tt.config)
			tt.history(m.storeCopy)

			m.adopt(storeDiverged("k", "v", asInFlight))
			if got := (outcome{m.current("k"), m.listed(), len(m.cache.emitted(EventMaybeLost))}); got != tt.want {
				t.Errorf("outcome = %+v, want %+v", got, tt.want)
			}
		})
	}
}

// The master has evicted a message and dropped its log, so it cannot know whether diverged work was completed. It warns
// once for two entries in flight, and not at all for finished ones.
func TestWorkThatMayBeCompleteCausesOneWarningForAllItsEntries(t *testing.T) {
	for inFlight, want := range map[bool]int{true: 1, false: 0} {
		t.Run(fmt.Sprint("inFlight=", inFlight), func(t *testing.T) {
			m := newAdoptingMaster(t, withWorkflowPrefixes)
			m.loseTrack()

			m.adopt(storeDiverged("1", "orders:v", inFlight), storeDiverged("2", "orders:v", inFlight))
			if got := len(m.cache.emitted(EventMaybeLost)); got != want {
				t.Errorf("two entries with in flight = %v cause %d warnings, want %d", inFlight, got, want)
			}
		})
	}
}

// This master has finished k in epoch 2, while the master of epoch 3 has begun it at 100 ms.
func TestCompletionInAnOlderTermEndsWorkOnlyIfItsTimeIsLater(t *testing.T) {
	for finishedAt, want := range map[int64]string{100: "v in flight", 101: "done"} {
		t.Run(fmt.Sprint("finishedAt=", finishedAt), func(t *testing.T) {
			m := newAdoptingMaster(t)
			m.logWrite(m.defaultTable(), "k", "done", finishedAt, asFinished)
			m.beginTerm(4)

			o := storeDiverged("k", "v", asInFlight)
			o.term = termOfEpoch(3)
			m.adopt(o)
			if got := m.current("k"); got != want {
				t.Errorf("after a completion at %d ms the entry is %q, want %q", finishedAt, got, want)
			}
		})
	}
}

func TestWriteForADivergedEntryIsLoggedAsAnUpdateIfTheKeyExists(t *testing.T) {
	m := newAdoptingMaster(t)
	last := m.log.Last()
	m.cache.writeForDiverged(m.defaultTable(), "k", nil, 0, asInFlight)
	m.cache.writeForDiverged(m.defaultTable(), "k", nil, 0, asInFlight)

	var got []oplog.Op
	m.log.Scan(last, func(rec *oplog.Record, _ uint64) { got = append(got, rec.Op) })
	if want := []oplog.Op{oplog.OpPut, oplog.OpUpdate}; !slices.Equal(got, want) {
		t.Errorf("operations = %v, want %v", got, want)
	}
}

func TestFinishedDivergedEntriesAreNotLoggedAgainIfNoneIsInFlight(t *testing.T) {
	m := newAdoptingMaster(t)
	m.list(storeDiverged("k", "v", asFinished))
	last := m.log.Last()

	m.cache.dropDivergedInFlight(m.defaultTable(), "k")
	if got := m.log.Last() - last; got != 0 {
		t.Errorf("%d records are logged, want none", got)
	}
}

// The periodic adoption resumes a diverged entry in flight that the log already lists. A second round skips that entry,
// which the count of the calls of Merge shows.
func TestListedWorkIsExaminedOnceInATerm(t *testing.T) {
	merges := 0
	m := newAdoptingMaster(t, func(cfg *Config) {
		cfg.Format.Merge = func(_, _ []byte) ([]byte, bool) {
			merges++
			return nil, false
		}
	})
	m.list(storeDiverged("k", "v", asInFlight))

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
		"a new term": func(m adoptingMaster) { m.addTerm(termOfEpoch(3), m.log.Last()) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newAdoptingMaster(t)
			m.list(storeDiverged("1", "v", asInFlight))
			m.list(storeDiverged("2", "v", asInFlight))
			m.cache.cfg.Format.Merge = func(_, _ []byte) ([]byte, bool) {
				change(m)
				return nil, false
			}

			m.adoptPending()
			if got := m.defaultTable().len(); got != 1 || m.cache.revivedAllDiverged {
				t.Errorf("after %s, %d are resumed and done = %v, want 1 and false",
					name, got, m.cache.revivedAllDiverged)
			}
		})
	}
}

func TestRevivalSkipsUndeclaredCachesAndKeysWithoutDivergedEntries(t *testing.T) {
	for name, change := range map[string]func(c storeCopy){
		"an undeclared cache": func(c storeCopy) { c.defaultTable().declaredInLog = false },
		"a removed entry":     func(c storeCopy) { c.removeDiverged(c.defaultTable().diverged["k"][0]) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newAdoptingMaster(t)
			m.list(storeDiverged("k", "v", asInFlight))
			change(m.storeCopy)

			m.adoptPending()
			if got := m.current("k"); got != "missing" {
				t.Errorf("the entry is %q, want it missing", got)
			}
		})
	}
}

// A snapshot replaces a copy, and lacks one of its entries. The instance warns if a caller may have relied on that
// entry, and the master will not restore it. The copy has epoch 2 from record 1, and epoch 3 from record 20. The entry
// is record 15 unless a case names another, and fork is the last record that both logs have.
func TestSnapshotWarnsOnlyOfEntriesThatCallersHaveReliedOn(t *testing.T) {
	withMaps := func(internal string) func(*Config) {
		return func(cfg *Config) {
			asMaps(evictWhenFull)(cfg)
			synchronous(cfg)
			cfg.Maps.Internal = internal
		}
	}

	for _, tt := range []struct {
		name                        string
		config                      func(*Config)
		fork, commitPoint, record   uint64
		inFlight, completed, relied bool
		hasTable                    bool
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
		{name: "a later term without commits", config: byQuorum, fork: 10, record: 25},
		{name: "a later term with commits", config: byQuorum, fork: 10, record: 25, commitPoint: 25, want: 1},
		{
			name:   "a message that the master has completed too",
			config: combined(byQuorum, divergedMergesTo("the master's", asFinished)),
			fork:   10, commitPoint: 15, hasTable: true,
		},
		{name: "an entry of a map", config: withMaps("internal"), fork: 10, want: 1},
		{name: "an entry of the internal cache", config: withMaps(DefaultName), fork: 10},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, tt.config)
			m.addTerm(termOfEpoch(3), 20)
			m.knownCommitPoint = tt.commitPoint
			m.cache.stream.lastCommonRecord = tt.fork
			m.cache.reliedFile.isSet.Store(tt.relied)

			o := storeDiverged("k", "v", tt.inFlight)
			o.originalRecord = cmp.Or(tt.record, 15)
			o.term = m.termAt(o.originalRecord)
			o.workCompleted = tt.completed
			o.committed = o.originalRecord <= tt.commitPoint

			snapshot := &replica{terms: tt.snapshotTerms}
			if tt.hasTable {
				snapshot.tables = m.tables
			}
			m.cache.judgeDiverged(snapshot, []*divergedEntry{o}, storeNoPause)
			if got := len(m.cache.emitted(EventMaybeLost)); got != tt.want {
				t.Errorf("%d warnings, want %d", got, tt.want)
			}
		})
	}
}
