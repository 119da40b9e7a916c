package cache

import (
	"bytes"
	"maps"
	"slices"
	"testing"
)

// After a partition, Format.Merge decides about the diverged entries first. Here it makes the value "done" win, and
// leaves "again" and "plain" to the ordinary rules.
func TestMergeDecidesBeforeTheOrdinaryRules(t *testing.T) {
	deposed, successor := start(t, "a", doneWins), start(t, "b", doneWins)
	deposed.promote(1)
	deposed.write("open", asInFlight, "inherited")
	deposed.write("done", asFinished, "begun again")
	deposed.lead(1, successor)

	// The successor takes over, while the deposed master keeps writing.
	successor.Release()
	successor.promote(2)
	deposed.write("done", asFinished, "inherited", "only a")
	deposed.write("plain", asFinished, "plain")
	deposed.write("again", asInFlight, "begun again")

	deposed.returnTo(successor)
	awaitSameCopy(t, successor, deposed)
	want := map[string]string{"inherited": "done", "only a": "done", "begun again": "again", "plain": "plain"}
	got := successor.contents()
	if !maps.Equal(got, want) || !slices.Equal(successor.entriesInFlight(), []string{"begun again=again*"}) {
		t.Errorf("the entries are %v, and in flight are %q, want %v with only the last write restored in flight",
			got, successor.entriesInFlight(), want)
	}

	// A finished entry is merged only once.
	if err := successor.named().Remove(t.Context(), "only a"); err != nil {
		t.Fatal(err)
	}
	successor.promote(3)
	successor.withReplica(func(*replica) { successor.adoptPendingDiverged() })
	if _, ok := successor.named().Get("only a"); ok {
		t.Error("the next term has restored an entry that was removed after the merge")
	}
}

// Both masters write the same key. The former master's write is lost unless Format.Merge has a result.
func TestMergedEntryIsNotReportedAsLost(t *testing.T) {
	for value, wantReport := range map[string]string{"done": "", "plain": `the key "shared"`} {
		t.Run(value, func(t *testing.T) {
			deposed, master := splitMasters(t, doneWins)
			deposed.change("shared=" + value)
			master.change("shared=other")
			deposed.rejoin(master)

			if got := deposed.lossReports() + master.lossReports(); !textMatches(got, wantReport) {
				t.Errorf("the report is %q, want one with %q", got, wantReport)
			}
		})
	}
}

// A diverged entry is only listed if it was never acknowledged. It is dropped if it is older than an evicted message.
func TestOrphansThatAreNotMerged(t *testing.T) {
	for name, config := range map[string]func(*Config){
		"never acknowledged": byQuorum,
		"older than what was evicted": func(cfg *Config) {
			cfg.Caches, cfg.Format.WorkflowOf = []Spec{{Name: DefaultName, MaxEntries: 1, Eternal: true}}, bytes.Clone
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := openCache(t, withDefaultMemory, func(cfg *Config) { config(cfg); doneWins(cfg) })
			a.withReplica(func(r *replica) { r.clockOffset = 1000 })
			a.promote(2)
			a.write("done", asFinished, "1", "2")

			// The master's entries are of 1000 ms or later. The diverged one has the time 0, and is not committed.
			o := &divergedEntry{divergedID: divergedID{DefaultName, "k", Reign{1, InstanceID{9}}},
				value: []byte("done")}
			if err := a.adoptDiverged(InstanceID{}, o.append(nil)); err != nil {
				t.Fatal(err)
			}

			_, isCurrent := a.named().Get("k")
			if got, want := len(a.named().Orphans()), int(boolByte(a.cfg.Quorum)); isCurrent || got != want {
				t.Errorf("current = %v with %d diverged entries, want false and %d", isCurrent, got, want)
			}
		})
	}
}

// divergedMergesTo is a configuration in which each merge has this result.
func divergedMergesTo(value string, inFlight bool) func(*Config) {
	return func(cfg *Config) {
		cfg.Format.Merge = func(_, _ []byte) ([]byte, bool) { return []byte(value), inFlight }
	}
}

func TestMergeReceivesNilOnlyForAMissingEntry(t *testing.T) {
	for key, want := range map[string]string{"absent": "nil", "empty": "()", "present": "(v)"} {
		t.Run(key, func(t *testing.T) {
			m := newAdoptingMaster(t, func(cfg *Config) {
				cfg.Format.Merge = func(current, _ []byte) ([]byte, bool) {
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

// Format.Merge always returns an entry in flight here. If both entries are finished, the master ignores that result.
func TestMergeLeavesAnEntryInFlightOnlyIfOneSideHasItInFlight(t *testing.T) {
	for _, tt := range []struct {
		name             string
		write            func(c storeCopy, key, value string) *entry
		divergedInFlight bool
		want             string
	}{
		{"only the diverged entry is in flight", storeCopy.finish, asInFlight, "merged in flight"},
		{"only the current entry is in flight", storeCopy.begin, asFinished, "merged in flight"},
		{"neither is in flight", storeCopy.finish, asFinished, "own"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newAdoptingMaster(t, divergedMergesTo("merged", asInFlight))
			tt.write(m.storeCopy, "k", "own")

			m.adopt(storeDiverged("k", "diverged", tt.divergedInFlight))
			if got := m.current("k"); got != tt.want {
				t.Errorf("the entry is %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRevivalDoesNotOverwriteTheResultOfAMerge(t *testing.T) {
	m := newAdoptingMaster(t, divergedMergesTo("merged", asInFlight))
	m.adopt(storeDiverged("k", "diverged", asInFlight))

	if got, want := m.current("k"), "merged in flight"; got != want {
		t.Errorf("the entry is %q, want %q", got, want)
	}
}

func TestMergeThatFinishesAnEntryEndsTheWorkOfBothMasters(t *testing.T) {
	m := newAdoptingMaster(t, divergedMergesTo("same value", asFinished))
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
			m := newAdoptingMaster(t, tt.config, divergedMergesTo(tt.value, asFinished))
			o := storeDiverged("k", tt.value, asFinished)
			o.table = tt.cache

			m.adopt(o)
			if got := m.tableNamed(tt.cache).peek("k") != nil; got != tt.wantMerged {
				t.Errorf("merged = %v, want %v", got, tt.wantMerged)
			}
		})
	}
}
