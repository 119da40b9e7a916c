package cache

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// The cache keeps 2 plain entries and 20 messages, and 30 of each are written. Each kind evicts only its own.
func TestMessagesHaveTheirOwnLimit(t *testing.T) {
	a := start(t, "a", messagesApart)
	a.promote(1)

	for i := range 30 {
		a.put(fmt.Sprint("m", i), "message")
		a.put(fmt.Sprint("e", i), "plain")
		a.named().Message("m0") // The read saves the oldest message from eviction.
	}
	a.put("m29", "plain") // This is no map, so the entry replaces one of the 20 messages.

	all, count := a.contents(), map[string]int{}
	for _, value := range all {
		count[value]++
	}
	if count["plain"] != 2 || count["message"] != 19 || all["m0"] == "" {
		t.Errorf("contents = %v, want 2 plain entries and 19 messages, including m0", all)
	}
}

// Fifteen messages of 900 KiB are below the limit of 20 messages, but exceed the memory, so the older ones are evicted.
func TestMessagesWithTheirOwnLimitKeepToTheMemory(t *testing.T) {
	a := start(t, "a", messagesApart)
	a.promote(1)

	for i := range 15 {
		a.put(fmt.Sprint("m", i), "message"+strings.Repeat(".", 900<<10))
	}
	a.put("new", strings.Repeat(".", 900<<10))

	if all := a.contents(); len(all) > 8 || all["m14"] == "" || all["new"] == "" {
		t.Errorf("%d values are left, want at most 8, including m14 and new", len(all))
	}
}

// A successor evicts the oldest entries and messages first, whether its copy came from the stream, a snapshot or the
// disk.
func TestEveryCopyEvictsOldestFirst(t *testing.T) {
	for _, source := range []string{"stream", "snapshot", "disk"} {
		t.Run(source, func(t *testing.T) {
			dir := t.TempDir()
			kept := func(cfg *Config) { messagesApart(cfg); cfg.Dir = dir }
			master, successor := start(t, "a", messagesApart), start(t, "b", kept)
			if source == "disk" {
				master = openCache(t, func(cfg *Config) { dir = t.TempDir(); kept(cfg) })
			}

			// The master fills both limits, which are 20 messages and 2 entries.
			master.promote(1)
			for n := range 20 {
				master.put(fmt.Sprint("m", n), "message")
			}
			master.write("plain", asFinished, "old", "new")

			if source == "disk" {
				master.disk.save(atStop)
				dir = dirAfterCrash(t, dir)
				successor = openCache(t, kept)
			} else {
				if source == "snapshot" {
					successor.withReplica(func(*replica) { successor.copyState = copyDamaged })
				}
				master.lead(1, successor)
			}

			// Each put on the successor now evicts one value of its kind.
			successor.promote(2)
			successor.put("newer", "plain")
			for n := range 20 {
				successor.put(fmt.Sprint("later", n), "message")
				if all := successor.contents(); all[fmt.Sprint("m", n)] != "" || all["old"] != "" {
					t.Fatalf("contents = %v, want m%d and old to be evicted", all, n)
				}
			}
		})
	}
}

// Master and slave both report how far back they remember messages, and whether they have evicted any.
func TestRetention(t *testing.T) {
	const maxMessages = 20 // messagesApart sets this limit.
	master, slave := start(t, "a", messagesApart), start(t, "b", messagesApart)
	master.promote(1)
	master.lead(1, slave)

	// The master writes one message each hour.
	for n := range 25 {
		master.withReplica(func(r *replica) { r.clockOffset += time.Hour.Milliseconds() })
		master.put(fmt.Sprint("m", n), "message")
		master.awaitAck(slave)

		for _, i := range []*instance{master, slave} {
			got, want := i.Status().Caches[0], time.Duration(min(n, maxMessages))*time.Hour
			if got.Retention.Round(time.Hour) != want || got.Forgets != (n >= maxMessages) {
				t.Fatalf("%s after %d hours: Retention = %v and Forgets = %v, want %v and %v",
					i.cfg.Name, n, got.Retention, got.Forgets, want, n >= maxMessages)
			}
		}
	}
}

// fill writes values of equal size to the default cache, 1 ms apart. Each key has two bytes, of which the first selects
// the kind: m is a finished message, f is an entry in flight, and any other is a finished entry.
func (c storeCopy) fill(keys string) {
	c.t.Helper()
	for i, key := range strings.Fields(keys) {
		value := "plain entry"
		if key[0] == 'm' {
			value = string(testMessage(key, 0))
		}
		c.logWrite(c.defaultTable(), key, value, int64(i), key[0] == 'f')
	}
}

// storeFillMemory is the memory of each entry that storeCopy.fill writes.
var storeFillMemory = entryMemory(len("e1"), len("plain entry"))

// Eviction spares the newest finished messages of each workflow, and numbers them from 1 for that purpose. An entry
// that does not count has the ordinal 0.
func TestOnlyFinishedMessagesCountTowardsTheShareOfAWorkflow(t *testing.T) {
	c := newStoreCopy(t, withWorkflowPrefixes)
	inFlight := c.begin("1", "orders:begun")
	plain := c.finish("2", "no message")
	finished := c.finish("3", "orders:done")

	got := [...]uint32{inFlight.finishedOrdinal, plain.finishedOrdinal, finished.finishedOrdinal}
	if want := [...]uint32{0, 0, 1}; got != want {
		t.Errorf("ordinals = %v, want %v", got, want)
	}
}

func TestNumberOfWorkflowsWithAShareIsLimited(t *testing.T) {
	c := newStoreCopy(t, withWorkflowPrefixes)
	for n := range maxWorkflowShares + 1 {
		c.finish(fmt.Sprint(n), fmt.Sprint("workflow", n, ":done"))
	}

	if got := len(c.defaultTable().workflowShares.newestOrdinal); got != maxWorkflowShares {
		t.Errorf("%d workflows have a share, want %d", got, maxWorkflowShares)
	}
}

// A plain cache spares the only message of a quiet workflow, and evicts from the busy one. In a map the same values are
// ordinary entries, so the oldest goes first.
func TestShareOfAWorkflowDoesNotProtectTheEntriesOfAMap(t *testing.T) {
	for _, tt := range []struct {
		name   string
		config func(*Config)
		want   string
	}{
		{"a plain cache", evicting, "busy0"},
		{"a map", asMaps(evictWhenFull), "quiet"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, withWorkflowPrefixes, tt.config)
			c.finish("quiet", "quiet:done")
			for n := range 8 {
				c.finish(fmt.Sprint("busy", n), "busy:done")
			}

			if got := c.defaultTable().entryToEvict().key(); got != tt.want {
				t.Errorf("%s evicts %q first, want %q", tt.name, got, tt.want)
			}
		})
	}
}

// The message m1 and the plain entry e1 are written in the given order.
func TestVictimForMemoryIsTheOlderOfEntryAndMessageExceptInAMap(t *testing.T) {
	for _, tt := range []struct {
		name       string
		config     func(*Config)
		keys, want string
	}{
		{"a plain cache", messagesApart, "m1 e1", "m1"},
		{"a plain cache", messagesApart, "e1 m1", "e1"},
		{"a map", asMaps(evictWhenFull), "m1 e1", "e1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config)
			c.fill(tt.keys)

			if got := c.defaultTable().victimForMemory().key(); got != tt.want {
				t.Errorf("%s with %q evicts %q, want %q", tt.name, tt.keys, got, tt.want)
			}
		})
	}
}

// The archive has a promise, which is a note, and a newer segment of ids.
func TestArchiveEvictsSegmentsButNoNotes(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addArchive()
	segment := c.addSegment("segment", 10)

	if got := a.victimForMemory(); got != segment {
		t.Errorf("the archive evicts %q, want the segment", got.key())
	}
	if got := a.evictableMemory(); got != segment.memory() {
		t.Errorf("evictable memory = %d, want the segment's %d", got, segment.memory())
	}
}

// The cache has three values of equal size: f1 is in flight, e1 is a finished entry, and m1 a finished message.
func TestEvictableMemoryIncludesMessagesExceptInAMap(t *testing.T) {
	for _, tt := range []struct {
		name        string
		config      func(*Config)
		wantEntries int64
	}{
		{"a plain cache", messagesApart, 2},
		{"a map", asMaps(evictWhenFull), 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config)
			c.fill("f1 e1 m1")

			if got, want := c.defaultTable().evictableMemory(), tt.wantEntries*storeFillMemory; got != want {
				t.Errorf("evictable memory of %s = %d, want %d", tt.name, got, want)
			}
		})
	}
}

// The retention says how far back a cache remembers messages. It ignores the eviction of a message that is archived or
// would have expired, but the complete retention does not. Here a value from the time 0 stays, and a later one is
// evicted.
func TestRetentionEndsAtTheNewestEvictedMessage(t *testing.T) {
	const writtenAt, now = 1000, 5000 // These times are in milliseconds.
	const all, sinceEviction = 5 * time.Second, 4 * time.Second
	expiring := func(cfg *Config) {
		withWorkflowPrefixes(cfg)
		cfg.Caches = []Spec{{Name: DefaultName, TimeToLive: time.Second}}
	}

	for _, tt := range []struct {
		name               string
		config             func(*Config)
		evicted            string
		flags              uint8
		want, wantComplete time.Duration
		wantForgets        bool
	}{
		{"a message of a workflow", withWorkflowPrefixes, "orders:done", 0, sinceEviction, sinceEviction, true},
		{"a message in a map", asMaps(evictWhenFull), "message k", 0, sinceEviction, sinceEviction, true},
		{"no message", withWorkflowPrefixes, "plain", 0, all, all, false},
		{"an archived message", withWorkflowPrefixes, "orders:done", oplog.FlagDeclared, all, sinceEviction, false},
		{"a message that would have expired", expiring, "orders:done", 0, all, sinceEviction, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config)
			x := c.defaultTable()
			c.finish("stays", "plain")
			c.logWrite(x, "k", tt.evicted, writtenAt, asFinished)
			c.logRecord(oplog.Record{Op: oplog.OpEvict, Flags: tt.flags, Key: []byte("k")})

			if got, forgets := x.retention(now); got != tt.want || forgets != tt.wantForgets {
				t.Errorf("retention = %v, %v, want %v, %v", got, forgets, tt.want, tt.wantForgets)
			}
			if got := x.completeRetention(now); got != tt.wantComplete {
				t.Errorf("complete retention = %v, want %v", got, tt.wantComplete)
			}
		})
	}
}

// The eviction of a segment from the archive does not count as that of a message.
func TestArchiveReportsNoRetentionOfItsOwn(t *testing.T) {
	c := newStoreCopy(t)
	a := c.addArchive()
	a.noteEviction(c.addSegment("segment", 0), 0)

	if got, forgets := a.retention(5000); got != 0 || forgets || a.hasEvictedUndeclared {
		t.Errorf("retention = %v, %v, and advice = %v, want none", got, forgets, a.hasEvictedUndeclared)
	}
}

func TestAgeIsZeroOnlyIfTheTimeIsUnknown(t *testing.T) {
	const known, unknown = true, false
	const now = 1000

	if got := ageIfKnown(unknown, 0, now); got != 0 {
		t.Errorf("age of an unknown time = %v, want 0", got)
	}
	if got := ageIfKnown(known, now, now); got != time.Nanosecond {
		t.Errorf("age of the present = %v, want 1ns", got)
	}
}

// In a plain cache all finished values count towards the limit, and in a map only the messages. A limit of 0 is none.
// The keys begin with e for a finished entry, f for one in flight, and m for a message.
func TestTableIsFullOfMessagesAtItsLimit(t *testing.T) {
	for _, tt := range []struct {
		name   string
		config func(*Config)
		limit  int
		keys   string
		want   bool
	}{
		{"a plain cache", nil, 0, "e1 e2", false},
		{"a plain cache", nil, 2, "e1 f1", false},
		{"a plain cache", nil, 2, "e1 e2", true},
		{"a map", asMaps(evictWhenFull), 2, "e1 e2 m1", false},
		{"a map", asMaps(evictWhenFull), 2, "m1 m2", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config, func(cfg *Config) { cfg.Caches[0].MaxEntries = tt.limit })
			c.fill(tt.keys)

			if got := c.defaultTable().isFullOfMessages(); got != tt.want {
				t.Errorf("%s with %q and the limit %d: full = %v, want %v", tt.name, tt.keys, tt.limit, got, tt.want)
			}
		})
	}
}

// The map has two entries, beside one message.
func TestMapEvictsForItsCountLimitOnlyIfItHasOneAndMayEvict(t *testing.T) {
	for _, tt := range []struct {
		name       string
		noEviction bool
		limit      int
		wantVictim bool
	}{
		{"a limit", evictWhenFull, 1, true},
		{"no limit", evictWhenFull, 0, false},
		{"no eviction", refuseWhenFull, 1, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, asMaps(tt.noEviction), func(cfg *Config) { cfg.Caches[0].MaxEntries = tt.limit })
			c.fill("e1 e2 m1")

			if got := c.defaultTable().victimForCountLimit() != nil; got != tt.wantVictim {
				t.Errorf("evicts = %v, want %v", got, tt.wantVictim)
			}
		})
	}
}

// The copy has two map entries and one message, all of the same size, and one segment in the archive.
func TestTotalsSeparateMapEntriesMessagesAndTheArchive(t *testing.T) {
	c := newStoreCopy(t, asMaps(evictWhenFull))
	c.fill("e1 e2 m1")
	a := c.addCache(archive.Name)
	archived := c.addSegment("segment", 0, archive.HashOf("o-1", "")).memory() + a.archived.Memory()

	want := memoryTotals{
		entries:          4,
		memory:           3*storeFillMemory + archived,
		userEntries:      2 * storeFillMemory,
		messages:         storeFillMemory,
		finishedMessages: storeFillMemory,
		archive:          archived,
	}
	if got := c.totals(); got != want {
		t.Errorf("totals = %+v, want %+v", got, want)
	}
}

// Values of equal size are written in the given order, and the copy is then trimmed to the room for one or two of them.
// The keys begin with e for a finished entry, f for one in flight, and m for a message.
func TestLoadedCopyEvictsWhatItMustToFit(t *testing.T) {
	for _, tt := range []struct {
		name            string
		config          func(*Config)
		keys            string
		room            int64
		want            string
		wantLostFromMap uint64
	}{
		{"the oldest finished entry goes", evicting, "f1 e1 e2", 2, "e2 f1", 0},
		{"the user's entries stay", nil, "f1 e1 e2", 2, "e1 e2 f1", 0},
		{"a copy that fits stays whole", messagesApart, "m1 e1", 2, "e1 m1", 0},
		{"the oldest message goes", asMaps(evictWhenFull), "e1 m1 m2", 2, "e1 m2", 0},
		{"a message goes before an older map entry", asMaps(evictWhenFull), "e1 m1", 1, "e1", 0},
		{"a map entry goes if the messages are not enough", asMaps(evictWhenFull), "m1 e1 e2", 1, "e2", 1},
		{"a map without eviction keeps its entries", asMaps(refuseWhenFull), "m1 e1 e2", 1, "e1 e2", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config)
			c.fill(tt.keys)

			c.trimToFit(tt.room * storeFillMemory)
			if got := storeKeys(c.defaultTable()); got != tt.want {
				t.Errorf("the cache has %q, want %q", got, tt.want)
			}
			if got := c.trimmedMapEntries; got != tt.wantLostFromMap {
				t.Errorf("%d map entries count as lost, want %d", got, tt.wantLostFromMap)
			}
		})
	}
}

// The archive is the largest table, followed by the default cache and by a cache that is partly replicated.
func TestFullestTableIsTheLargestThatMayBeEvictedFrom(t *testing.T) {
	for _, tt := range []struct {
		name     string
		config   func(*Config)
		anyCache bool
		want     string
	}{
		{"any cache", nil, true, archive.Name},
		{"any cache, with maps", asMaps(evictWhenFull), true, DefaultName},
		{"only partly replicated caches", nil, false, "partial"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newStoreCopy(t, tt.config)
			c.logWrite(c.addCache(archive.Name), "k", strings.Repeat("v", 300), 0, asFinished)
			c.finish("k", strings.Repeat("v", 200))
			partial := c.addCache("partial")
			partial.partlyReplicated = true
			partial.spec.MaxEntries = 1
			c.logWrite(partial, "k", strings.Repeat("v", 100), 0, asFinished)

			if got := c.fullestTable(tt.anyCache); got != c.tableNamed(tt.want) {
				t.Errorf("the fullest table is not %s", tt.want)
			}
		})
	}
}
