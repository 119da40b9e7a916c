package cache

import (
	"bytes"
	"maps"
	"slices"
	"testing"
)

func TestMergeDecidesBeforeTheOrdinaryRules(t *testing.T) {
	a, b := start(t, "a", doneWins), start(t, "b", doneWins)
	a.promote(1)
	a.write("open", asInFlight, "inherited")
	a.write("done", asFinished, "begun again")
	a.lead(1, b)
	b.Release()
	b.promote(2)
	a.write("done", asFinished, "inherited", "only a")
	a.write("plain", asFinished, "plain")
	a.write("again", asInFlight, "begun again")
	a.returnTo(b)
	awaitSameCopy(t, b, a)
	want := map[string]string{"inherited": "done", "only a": "done", "begun again": "again"}
	got := b.contents()
	if !maps.Equal(got, want) || !slices.Equal(b.entriesInFlight(), []string{"begun again=again*"}) {
		t.Errorf("the entries are %v, and in flight are %q", got, b.entriesInFlight())
	}

	if err := b.named().Remove(t.Context(), "only a"); err != nil {
		t.Fatal(err)
	}
	b.promote(3)
	b.withReplica(func(*replica) { b.adoptPendingDiverged() })
	if _, ok := b.named().Get("only a"); ok {
		t.Error("the next term has restored an entry that was removed after the merge")
	}
}

func TestMergedEntryIsNotReportedAsLost(t *testing.T) {
	for value, want := range map[string]int{"done": 0, "plain": 1} {
		t.Run(value, func(t *testing.T) {
			config := func(cfg *Config) { synchronous(cfg); doneWins(cfg) }
			a, b := start(t, "a", config), start(t, "b", config)
			a.promote(1)
			a.lead(1, b)
			b.Release()
			b.promote(2)
			a.write(value, asFinished, "k")
			a.returnTo(b)
			await(t, "the event", func() bool { return a.countEvents(EventOrphans) > 0 })
			if got := a.countEvents(EventMaybeLost); got != want {
				t.Errorf("%s: %d warnings of a loss, want %d", value, got, want)
			}
		})
	}
}

// A diverged entry is only listed if it was never acknowledged, or is older than an evicted message.
func TestOrphansThatAreNotMerged(t *testing.T) {
	for name, config := range map[string]func(*Config){
		"never acknowledged": byQuorum,
		"older than what was evicted": func(cfg *Config) {
			cfg.Caches, cfg.WorkflowOf = []Spec{{Name: DefaultName, MaxEntries: 1, Eternal: true}}, bytes.Clone
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := openCache(t, withDefaultMemory, func(cfg *Config) { config(cfg); doneWins(cfg) })
			a.withReplica(func(r *replica) { r.clockOffset = 1000 })
			a.promote(2)
			a.write("done", asFinished, "1", "2")

			o := &divergedEntry{divergedID: divergedID{DefaultName, "k", Reign{1, InstanceID{9}}},
				value: []byte("done")}
			if err := a.adoptDiverged(o.append(nil)); err != nil {
				t.Fatal(err)
			}

			if _, ok := a.named().Get("k"); ok || len(a.named().Orphans()) != 1 {
				t.Error("the orphan is not merely listed")
			}
		})
	}
}

// divergedMergesTo is a configuration in which each merge has this result.
func divergedMergesTo(value string, inFlight bool) func(*Config) {
	return func(cfg *Config) {
		cfg.Merge = func(_, _ []byte) ([]byte, bool) { return []byte(value), inFlight }
	}
}

func TestMergeReceivesNilOnlyForAMissingEntry(t *testing.T) {
	for key, want := range map[string]string{"absent": "nil", "empty": "()", "present": "(v)"} {
		t.Run(key, func(t *testing.T) {
			m := newAdoptingMaster(t, func(cfg *Config) {
				cfg.Merge = func(current, _ []byte) ([]byte, bool) {
					if current == nil {
						return []byte("nil"), false
					}
					return []byte("(" + string(current) + ")"), false
				}
			})
			m.finish("empty", "")
			m.finish("present", "v")

			m.adopt(storeDiverged(key, "diverged", asFinished))
			if got := m.current(key); got != want {
				t.Errorf("for the %s entry, Merge has received %s, want %s", key, got, want)
			}
		})
	}
}

func TestMergeLeavesAnEntryInFlightOnlyIfOneSideHasItInFlight(t *testing.T) {
	for _, tt := range []struct {
		name             string
		write            func(c storeCopy, key, value string) *entry
		divergedInFlight bool
		want             string
	}{
		{"only the diverged entry is in flight", storeCopy.finish, true, "merged in flight"},
		{"only the current entry is in flight", storeCopy.begin, false, "merged in flight"},
		{"neither is in flight", storeCopy.finish, false, "own"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, divergedMergesTo("merged", true))
			tt.write(m.storeCopy, "k", "own")

			m.adopt(storeDiverged("k", "diverged", tt.divergedInFlight))
			if got := m.current("k"); got != tt.want {
				t.Errorf("the entry is %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRevivalDoesNotOverwriteTheResultOfAMerge(t *testing.T) {
	m := newAdoptingMaster(t, divergedMergesTo("merged", true))
	m.adopt(storeDiverged("k", "diverged", asInFlight))

	if got, want := m.current("k"), "merged in flight"; got != want {
		t.Errorf("the entry is %q, want %q", got, want)
	}
}

func TestMergeThatFinishesAnEntryEndsTheWorkOfBothMasters(t *testing.T) {
	m := newAdoptingMaster(t, divergedMergesTo("same value", false))
	m.begin("k", "same value")

	m.adopt(storeDiverged("k", "diverged", asInFlight))
	if got := m.current("k"); got != "same value" {
		t.Errorf("the entry is %q, want it finished", got)
	}
	if got := m.listed(); got != "" {
		t.Errorf("listed = %q, want none", got)
	}
}

func TestMergeAppliesOnlyToReplicatedMessagesOfTheDefaultCache(t *testing.T) {
	for _, tt := range []struct {
		name         string
		config       func(*Config)
		cache, value string
		wantMerged   bool
	}{
		{"the default cache", nil, DefaultName, "v", true},
		{"another cache", func(cfg *Config) { cfg.Caches[0].Name = "other" }, "other", "v", false},
		{"local puts", func(cfg *Config) { cfg.Caches[0].LocalPuts = true }, DefaultName, "v", false},
		{"local updates", func(cfg *Config) { cfg.Caches[0].LocalUpdates = true }, DefaultName, "v", false},
		{"a message in a map", asMaps(evictWhenFull), DefaultName, "message k", true},
		{"an entry of a map", asMaps(evictWhenFull), DefaultName, "v", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, tt.config, divergedMergesTo(tt.value, false))
			o := storeDiverged("k", tt.value, asFinished)
			o.table = tt.cache

			m.adopt(o)
			if got := m.tableNamed(tt.cache).peek("k") != nil; got != tt.wantMerged {
				t.Errorf("merged = %v, want %v", got, tt.wantMerged)
			}
		})
	}
}

func TestDivergedEntryIsRestoredOnlyIfTheMergeYieldsItsValue(t *testing.T) {
	for _, tt := range []struct {
		name         string
		config       func(*Config)
		cache, value string
		want         bool
	}{
		{"the merge yields its value", divergedMergesTo("v", false), DefaultName, "v", true},
		{"the merge yields another value", divergedMergesTo("other", false), DefaultName, "v", false},
		{"the cache is unknown", divergedMergesTo("v", false), "unknown", "v", false},
		{"an empty value is not merged", nil, DefaultName, "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, tt.config)
			o := storeDiverged("k", tt.value, asFinished)
			o.table = tt.cache

			if got := m.cache.isRestoredByMerge(m.replica, o); got != tt.want {
				t.Errorf("restored = %v, want %v", got, tt.want)
			}
		})
	}
}
