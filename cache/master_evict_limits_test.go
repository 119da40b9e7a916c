package cache

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// putSized writes a value of the given size, which is no message.
func (m steppedMaster) putSized(key string, size int, inFlight bool) {
	m.t.Helper()
	m.write(strings.Repeat("v", size), inFlight, key)
}

// putMoreThanABatch writes one entry more than a batch of evictions removes.
func (m steppedMaster) putMoreThanABatch() {
	m.t.Helper()
	for i := range evictionBatchSize + 1 {
		m.put(fmt.Sprint(i), "v")
	}
}

// steppedInternal adds the cache for the library's bookkeeping to a configuration with maps.
func steppedInternal(cfg *Config) {
	cfg.Caches = append(cfg.Caches, Spec{Name: "internal", Eternal: true})
	cfg.Maps.Internal = "internal"
}

func TestOnlySlavesLowerTheMemoryLimits(t *testing.T) {
	const own, small = (lowestMaxBytes - 1<<20) / 2, 1 << 20

	for name, c := range map[string]struct {
		kind                      connKind
		memoryLimit, witnessLimit int64
		entries, archive          int64
	}{
		"slave":             {kind: connSlave, memoryLimit: small, entries: small, archive: small},
		"witness":           {kind: connSlave, witnessLimit: small, entries: own, archive: small},
		"no declared limit": {kind: connSlave, entries: own, archive: own},
		"peer that pulls":   {kind: connNewMaster, memoryLimit: small, entries: own, archive: own},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.connectAs(c.kind, 1, func(h *hello) {
				h.memoryLimit = c.memoryLimit
				h.witnessLimit = c.witnessLimit
			})

			if m.sharedMemoryLimit != c.entries || m.smallestMemoryLimit != c.archive {
				t.Errorf("the limits are %d for entries and %d for the archive, want %d and %d",
					m.sharedMemoryLimit, m.smallestMemoryLimit, c.entries, c.archive)
			}
		})
	}
}

func TestOnlyASlaveOfAnEarlierReleaseStopsTheShrinkingOfMessages(t *testing.T) {
	for name, c := range map[string]struct {
		kind          connKind
		shrinks, want bool
	}{
		"old slave":           {kind: connSlave, want: true},
		"new slave":           {kind: connSlave, shrinks: true},
		"old peer that pulls": {kind: connNewMaster},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.connectAs(c.kind, 1, func(h *hello) { h.shrinksEntries = c.shrinks })
			if got := m.defaultTable().keepsCapacity; got != c.want {
				t.Errorf("messages keep their memory: %v, want %v", got, c.want)
			}
		})
	}
}

func TestOnlyAPossibleSuccessorIsReportedAsShortOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.putSized("k", 1000, false)

		for name, c := range map[string]struct {
			limit        int64
			noCopy, want bool
		}{
			"the entries fit":            {limit: 1000},
			"they take twice the limit":  {limit: 500, want: true},
			"it has given up its copy":   {limit: 1000, noCopy: true, want: true},
			"it will never be successor": {noCopy: true},
		} {
			f := follower{cache: m.Cache, memoryLimit: c.limit, Follower: Follower{NoCopy: c.noCopy}}
			if got := f.lacksMemory(); got != c.want {
				t.Errorf("%s: the slave lacks memory: %v, want %v", name, got, c.want)
			}
		}
	})
}

func TestMaxInFlightLimitsOnlyNewWorkThatNothingAwaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, func(cfg *Config) {
			cfg.MaxInFlight = 1
			cfg.PartPrefix = "part/"
			cfg.Awaited = func(key string) bool { return key == "awaited" }
		})
		m.putSized("running", 1, true)
		m.putSized("finished", 1, false)

		for key, want := range map[string]error{
			"new":      ErrFull,
			"finished": ErrFull,
			"running":  nil,
			"awaited":  nil,
			"part/1":   nil,
		} {
			if err := m.named().Room(key, 1, 0); !errors.Is(err, want) {
				t.Errorf("Room(%q) = %v, want %v", key, err, want)
			}
		}
	})
}

func TestEntryInFlightCanBeRewrittenAtItsSizeAboveTheMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.putSized("k", 1000, true)
		m.sharedMemoryLimit = 1

		for size, want := range map[int]error{1000: nil, 1001: ErrNoMemory} {
			if err := m.named().Room("k", size, 0); !errors.Is(err, want) {
				t.Errorf("Room for %d bytes = %v, want %v", size, err, want)
			}
		}
	})
}

func TestEntriesOfMapsTakeRoomOnlyFromMessagesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, asMaps(false))
		m.putSized("entry", 6000, false)
		m.sharedMemoryLimit = 10_000

		for name, want := range map[string]error{DefaultName: ErrNoMemory, "other": nil} {
			if err := m.cacheNamed(name).Room("new", 6000, 0); !errors.Is(err, want) {
				t.Errorf("Room in the cache %s = %v, want %v", name, err, want)
			}
		}
	})
}

func TestOrderOfEvictionForLackOfMemory(t *testing.T) {
	const small, large = 10, 10_000

	for name, c := range map[string]struct {
		config                    func(*Config)
		message, inFlight, sealed bool
		diverged                  int // size of the diverged entry; 0 if there is none
		want                      []string
	}{
		"entry before a few diverged ones": {diverged: small, want: []string{"diverged"}},
		"many diverged ones before entry":  {diverged: large, want: []string{"entry"}},
		"diverged one if all is in flight": {inFlight: true, diverged: small, want: []string{"entry"}},
		"never an entry in flight":         {inFlight: true, want: []string{"entry"}},
		"message first in maps": {
			config: asMaps(false), message: true, diverged: small, want: []string{"diverged", "entry"},
		},
		"diverged one before a map's entry": {config: asMaps(false), diverged: small, want: []string{"entry"}},
		"a map's entry last":                {config: asMaps(false)},
		"never a strict map's entry":        {config: asMaps(true), want: []string{"entry"}},
		"nothing after the seal": {
			config: asMaps(false), message: true, diverged: small, sealed: true,
			want: []string{"diverged", "entry", "message"},
		},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			m.putSized("entry", large, c.inFlight)
			if c.message {
				m.put("message", string(testMessage("message", small)))
			}
			if c.diverged > 0 {
				m.addDivergedEntry(steppedDiverged("diverged", c.diverged))
			}
			if c.sealed {
				m.Seal()
			}

			m.sharedMemoryLimit = m.local.totals().memory - 1
			if m.evictToLimits(m.defaultTable()) {
				t.Error("one batch was not enough")
			}
			if got := m.keysAndDivergedKeys(); !slices.Equal(got, c.want) {
				t.Errorf("the remaining keys are %q, want %q", got, c.want)
			}
		})
	}
}

// keysAndDivergedKeys returns the sorted keys of the default cache, including those of its diverged entries.
func (m steppedMaster) keysAndDivergedKeys() (keys []string) {
	for _, e := range slices.Concat(m.named().List("", 0, nil), m.named().Orphans()) {
		keys = append(keys, e.Key)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func TestEvictionOfDivergedEntriesSkipsDroppedKeysAndThoseInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		for _, key := range []string{"dropped", "running", "finished"} {
			m.addDivergedEntry(steppedDiverged(key, 1))
		}
		m.clearDiverged(m.defaultTable(), "dropped")

		later := steppedDiverged("running", 1)
		later.term.Epoch++
		later.inFlight = true
		m.addDivergedEntry(later)

		m.evictDiverged()
		if got, want := m.keysAndDivergedKeys(), []string{"running"}; !slices.Equal(got, want) {
			t.Errorf("the remaining keys are %q, want %q", got, want)
		}
	})
}

func TestMapsLeaveAnEighthOfTheMemoryOnlyWithReserve(t *testing.T) {
	for reserve, want := range map[bool]int64{true: 7000, false: 8000} {
		c := idleCache()
		c.cfg.Maps = &Maps{Reserve: reserve}
		c.sharedMemoryLimit = 8000
		if got := c.mapMemoryLimit(); got != want {
			t.Errorf("with Reserve = %v the maps have %d bytes, want %d", reserve, got, want)
		}
	}
}

func TestLimitOfEntriesRefusesOnlyNewKeysOfAStrictMap(t *testing.T) {
	for name, c := range map[string]struct {
		strict     bool
		maxEntries int
		key        string
		want       error
	}{
		"new key":          {strict: true, maxEntries: 1, key: "new", want: ErrMapFull},
		"key of a message": {strict: true, maxEntries: 1, key: "message", want: ErrMapFull},
		"existing key":     {strict: true, maxEntries: 1, key: "entry"},
		"no limit":         {strict: true, key: "new"},
		"map that evicts":  {maxEntries: 1, key: "new"},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, asMaps(c.strict), func(cfg *Config) { cfg.Caches[0].MaxEntries = c.maxEntries })
			m.put("entry", "v")
			m.put("message", string(testMessage("message", 1)))

			if err := m.named().Put(t.Context(), c.key, make([]byte, 100)); !errors.Is(err, c.want) {
				t.Errorf("Put = %v, want %v", err, c.want)
			}
		})
	}
}

func TestMapRefusesAnEntryOnlyIfEvictionCannotMakeRoom(t *testing.T) {
	// All entries have 80 KB, of which 10 are reserved for messages. The sizes below are in KB too.
	for name, c := range map[string]struct {
		strict                       bool
		others, old, messageInFlight int
		bookkeeping                  int
		size                         int
		want                         error
	}{
		"full strict map":                    {strict: true, others: 64, size: 5, want: ErrMapFull},
		"full map that evicts":               {others: 64, size: 5},
		"smaller value in a full map":        {strict: true, others: 75, old: 20, size: 1},
		"large message that leaves room":     {messageInFlight: 50, size: 5},
		"large message in the way":           {messageInFlight: 50, size: 40, want: ErrMapFull},
		"message within its reserve":         {others: 64, messageInFlight: 5, size: 20},
		"bookkeeping beside a strict map":    {strict: true, bookkeeping: 50, size: 40, want: ErrMapFull},
		"bookkeeping beside an evicting map": {bookkeeping: 50, size: 40},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, asMaps(c.strict), steppedInternal)
			m.putSized("others", c.others*1000, false)
			m.putSized("k", c.old*1000, false)
			m.putWithoutLimits(m.internalTable(), "note", make([]byte, c.bookkeeping*1000), m.now(), false)
			if c.messageInFlight > 0 {
				m.write(string(testMessage("id", c.messageInFlight*1000)), true, "id")
			}

			m.sharedMemoryLimit = 80_000
			if err := m.named().Put(t.Context(), "k", make([]byte, c.size*1000)); !errors.Is(err, c.want) {
				t.Errorf("Put = %v, want %v", err, c.want)
			}
		})
	}
}

func TestEvictionFromMapsEndsAfterABatchOrWhenAllIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, asMaps(false))
		m.putSized("running", 1, true)
		m.putMoreThanABatch()
		m.sharedMemoryLimit = 1

		for batch, want := range []int{2, 1} {
			m.evictFromMaps()
			if got := m.named().Len(); got != want {
				t.Errorf("batch %d leaves %d entries, want %d", batch, got, want)
			}
		}
	})
}

func TestMapEvictionsAreCountedInTheLogIfThereIsAnInternalCache(t *testing.T) {
	withInternal := []func(*Config){asMaps(false), steppedInternal}
	undeclare := func(m steppedMaster) { m.local.tableNamed("internal").declaredInLog = false }

	for name, c := range map[string]struct {
		config []func(*Config)
		change func(steppedMaster)
		count  uint64
		logged bool
	}{
		"internal cache":            {config: withInternal, count: 1, logged: true},
		"undeclared internal cache": {config: withInternal, change: undeclare, count: 1},
		"sealed":                    {config: withInternal, change: func(m steppedMaster) { m.Seal() }, count: 1},
		"no internal cache":         {config: withInternal[:1], count: 1},
		"no maps":                   {},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config...)
			m.put("k", "v")
			if c.change != nil {
				c.change(m)
			}

			m.evict(m.defaultTable(), m.defaultTable().peek("k"))
			count := m.mapEvictionStatus().Count
			logged := m.local.totals().entries > 0
			if count != c.count || logged != c.logged {
				t.Errorf("count = %d, logged = %v, want %d and %v", count, logged, c.count, c.logged)
			}
		})
	}
}

func TestEntriesTrimmedAtLoadCountOnceAsEvictedAtPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedCache(t, asMaps(false))
		m.local.trimmedMapEntries = 3

		m.promote(1)
		m.promote(2)
		if got := m.mapEvictionStatus().Count; got != 3 {
			t.Errorf("%d entries count as evicted, want 3", got)
		}
	})
}

func TestSlaveExpiresEntriesItselfOnlyInAPartlyReplicatedCache(t *testing.T) {
	for name, c := range map[string]struct {
		slave, partial bool
		left           int
	}{
		"master":                     {left: 0},
		"slave":                      {slave: true, left: 1},
		"slave with partial changes": {slave: true, partial: true, left: 0},
	} {
		runStepped(t, name, func(t *testing.T) {
			spec := Spec{Name: DefaultName, TimeToLive: time.Second, LocalRemovals: c.partial}
			m := newSteppedMaster(t, func(cfg *Config) { cfg.Caches = []Spec{spec} })
			m.put("k", "v")
			if c.slave {
				m.Release()
			}

			time.Sleep(time.Minute)
			m.expireBatch(m.defaultTable())
			if got := m.named().Len(); got != c.left {
				t.Errorf("%d entries are left, want %d", got, c.left)
			}
		})
	}
}

func TestExpiryGoesOnUntilTheLimitsAreMet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.putMoreThanABatch()
		m.sharedMemoryLimit = 1

		for batch, want := range []bool{false, true} {
			if done := m.expireBatch(m.defaultTable()); done != want {
				t.Errorf("batch %d is the last one: %v, want %v", batch, done, want)
			}
		}
	})
}
