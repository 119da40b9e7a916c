package cache

import (
	"bytes"
	"maps"
	"slices"
	"testing"
)

// doneWins is a configuration in which the value "done" replaces all others, except for "again" and "plain".
func doneWins(cfg *Config) {
	cfg.Merge = func(current, diverged []byte) ([]byte, bool) {
		has := func(v string) bool { return string(current) == v || string(diverged) == v }
		if has("done") && !has("again") && !has("plain") {
			return []byte("done"), false
		}
		return nil, false
	}
}

func TestMergeDecidesBeforeTheOrdinaryRules(t *testing.T) {
	a, b := start(t, "a", doneWins), start(t, "b", doneWins)
	a.promote(1)
	a.write("open", true, "inherited")
	a.write("done", false, "begun again")
	a.lead(1, b)
	b.Release()
	b.promote(2)
	a.write("done", false, "inherited", "only a")
	a.write("plain", false, "plain")
	a.write("again", true, "begun again")
	a.returnTo(b)
	same(t, b, a)
	want := map[string]string{"inherited": "done", "only a": "done", "begun again": "again"}
	if got := b.contents(); !maps.Equal(got, want) || !slices.Equal(b.flying(), []string{"begun again=again*"}) {
		t.Errorf("the entries are %v, and in flight are %q", got, b.flying())
	}

	if err := b.named().Remove(t.Context(), "only a"); err != nil {
		t.Fatal(err)
	}
	b.promote(3)
	b.mu1(func(*replica) { b.adoptPendingDiverged() })
	if _, ok := b.named().Get("only a"); ok {
		t.Error("the next term has restored an entry that was removed after the merge")
	}
}

func TestMergedEntryIsNotReportedAsLost(t *testing.T) {
	for value, want := range map[string]int{"done": 0, "plain": 1} {
		config := func(cfg *Config) { synchronous(cfg); doneWins(cfg) }
		a, b := start(t, "a", config), start(t, "b", config)
		a.promote(1)
		a.lead(1, b)
		b.Release()
		b.promote(2)
		a.write(value, false, "k")
		a.returnTo(b)
		await(t, "the event", func() bool { return a.saw(EventOrphans) > 0 })
		if got := a.saw(EventMaybeLost); got != want {
			t.Errorf("%s: %d warnings of a loss, want %d", value, got, want)
		}
	}
}

func TestOrphansThatAreNotMerged(t *testing.T) {
	for name, config := range map[string]func(*Config){
		"never acknowledged": byQuorum,
		"older than what was evicted": func(cfg *Config) {
			cfg.Caches, cfg.WorkflowOf = []Spec{{Name: DefaultName, MaxEntries: 1, Eternal: true}}, bytes.Clone
		},
	} {
		a := opened(t, func(cfg *Config) { config(cfg); doneWins(cfg) })
		a.mu1(func(r *replica) { r.clockOffset = 1000 })
		a.promote(2)
		a.write("done", false, "1", "2")
		o := &divergedEntry{divergedID: divergedID{DefaultName, "k", Reign{1, InstanceID{9}}}, value: []byte("done")}
		if err := a.adoptDiverged(o.append(nil)); err != nil {
			t.Fatal(err)
		}
		if _, ok := a.named().Get("k"); ok || len(a.named().Orphans()) != 1 {
			t.Errorf("%s: the orphan is not merely listed", name)
		}
	}
}
