package cache

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"
)

// splitMasters returns two masters whose logs have diverged after the entry shared=0. The first one will be deposed.
func splitMasters(t *testing.T, options ...func(*Config)) (deposed, master *instance) {
	t.Helper()
	return splitMastersAfter(t, "shared=0", options...)
}

// splitMastersAfter is like splitMasters, with the given changes before the split.
func splitMastersAfter(t *testing.T, shared string, options ...func(*Config)) (deposed, master *instance) {
	t.Helper()
	deposed = start(t, "a", combined(options...))
	master = start(t, "b", combined(options...))
	deposed.promote(1)
	deposed.change(shared)
	deposed.lead(1, master)
	awaitSameCopy(t, deposed, master)

	master.promote(9)
	return deposed, master
}

// change applies steps such as "k=1", which writes, "k~1", which writes in flight, and "k-", which removes. The step
// "flood" pushes all earlier records out of a log of 1 MiB, and "forget" drops what the copy knows of its removals.
func (i *instance) change(steps string) {
	i.t.Helper()
	for step := range strings.FieldsSeq(steps) {
		if key, value, isWrite := strings.Cut(step, "="); isWrite {
			i.write(value, asFinished, key)
		} else if key, value, isWrite := strings.Cut(step, "~"); isWrite {
			i.write(value, asInFlight, key)
		} else if step == "forget" {
			i.change("forgotten-")
			i.withReplica(func(r *replica) { r.removals = recentRemovals{knownAfter: r.log.Last()} })
		} else if step == "flood" {
			i.putSized("flood", MaxValue, asFinished)
			i.putSized("flood", MaxValue, asFinished)
			i.change("flood-")
		} else {
			_ = i.named().Remove(impatientContext(), strings.TrimSuffix(step, "-")) // It need not be committed.
		}
	}
}

// rejoin makes a former master follow the master of epoch 9, and waits until its changes are settled and reported.
func (i *instance) rejoin(master *instance) {
	i.t.Helper()
	i.Follow(master.term(9), master.Addr())
	await(i.t, "the diverged changes are settled", func() (settled bool) {
		i.withReplica(func(r *replica) { settled = r.lastTerm().Epoch == 9 && len(i.pendingDiverged) == 0 })
		return settled
	})
	awaitSameCopy(i.t, master, i)
}

// lossReports stops the instance, and returns the details of its events about lost entries.
func (i *instance) lossReports() (details string) {
	i.stop()
	for _, e := range i.delivered {
		if e.Type == EventMaybeLost {
			details += e.Detail
		}
	}
	return details
}

func TestDivergedChangeIsAppliedOrReported(t *testing.T) {
	t.Parallel()
	type entries = map[string]string
	for name, tt := range map[string]struct {
		deposed, master string
		want            entries
		wantReport      string
	}{
		"an update":             {"shared=1", "", entries{"shared": "1"}, ""},
		"a key on each side":    {"a=1", "b=1", entries{"shared": "0", "a": "1", "b": "1"}, ""},
		"a removal":             {"shared-", "", entries{}, ""},
		"the same on each side": {"shared- k=1", "shared- k=1", entries{"k": "1"}, ""},
		"an old entry is proof": {"shared=1", "flood", entries{"shared": "1"}, ""},

		"a new key, and a short log": {"k=1", "flood", entries{"shared": "0", "k": "1"}, ""},
		"a removal, and a short log": {"shared- marker- flood", "", entries{}, ""},
		"work is finished as it was": {"marker=0", "", entries{"shared": "0", "marker": "0"}, ""},
		"the master has ended work":  {"marker~1 flood", "marker- flood", entries{"shared": "0"}, ""},
		"removals are forgotten":     {"k=1", "forget flood", entries{"shared": "0", "k": "1"}, "undone a removal"},

		"two updates":               {"shared=1", "shared=2", entries{"shared": "2"}, `the key "shared"`},
		"the master has removed it": {"shared=1", "shared-", entries{}, `the key "shared"`},
		"removed while missing":     {"k=1", "k-", entries{"shared": "0"}, `the key "k"`},
		"a removal and an update":   {"shared-", "shared=2", entries{"shared": "2"}, `the key "shared"`},
		"the master's log is short": {"k=1", "k- flood", entries{"shared": "0"}, `the key "k"`},
		"many":                      {"1=a 2=a 3=a 4=a 5=a 6=a", "1- 2- 3- 4- 5- 6- shared-", entries{}, "and 1 more"},
	} {
		t.Run(name, func(t *testing.T) {
			shared := "shared=0"
			if strings.Contains(tt.deposed, "marker") {
				shared += " marker~0"
			}

			deposed, master := splitMastersAfter(t, shared, withLogOfOneMiB)
			deposed.change(tt.deposed)
			master.change(tt.master)
			deposed.rejoin(master)

			if got := master.contents(); !maps.Equal(got, tt.want) {
				t.Errorf("the entries are %v, want %v", got, tt.want)
			}
			if got := master.entriesInFlight(); len(got) > 0 {
				t.Errorf("in flight are %q, want none", got)
			}
			for _, i := range []*instance{deposed, master} {
				if got := i.lossReports(); !textMatches(got, tt.wantReport) {
					t.Errorf("the report of %s is %q, want one with %q", i.cfg.Name, got, tt.wantReport)
				}
			}
		})
	}
}

// Both masters write the same key. A master whose lease has ended acknowledges nothing, so its write is no loss.
func TestConflictIsALossOnlyIfTheWriteWasAcknowledged(t *testing.T) {
	for lease, wantReport := range map[time.Duration]string{math.MaxInt64: `the key "shared"`, 0: ""} {
		runSimulated(t, fmt.Sprint("lease=", lease), func(t *testing.T, sim *simulation) {
			deposed := sim.start("a", synchronous)
			master := sim.start("b", synchronous)
			deposed.promote(1)
			deposed.lead(1, master)
			awaitSameCopy(t, deposed, master)

			// The successor takes over, and the former master commits a write alone.
			deposed.withReplica(func(*replica) { deposed.cfg.Lease = func() time.Duration { return lease } })
			master.promote(9)
			await(t, "the former master is alone", func() bool { return len(deposed.Status().Followers) == 0 })
			deposed.withReplica(func(r *replica) {
				deposed.putWithoutLimits(r.tables[0], "shared", []byte("1"), deposed.now(), asFinished)
				deposed.releaseCommitted()
			})

			master.change("shared=2")
			deposed.rejoin(master)

			if got := deposed.lossReports() + master.lossReports(); !textMatches(got, wantReport) {
				t.Errorf("the report is %q, want one with %q", got, wantReport)
			}
		})
	}
}

func TestNothingIsAppliedWithAQuorum(t *testing.T) {
	deposed, master := splitMasters(t, func(cfg *Config) { cfg.Quorum = true })
	deposed.change("k=1 shared-")
	deposed.rejoin(master)

	if got, want := master.contents(), map[string]string{"shared": "0"}; !maps.Equal(got, want) {
		t.Errorf("the entries are %v, want %v", got, want)
	}
}

// threeMasters returns three machines that were stopped in order, of which the first one has returned as master. The
// other two have made the given changes as masters.
func threeMasters(t *testing.T, ofSecond, ofLast string) (master, second, last *instance) {
	t.Helper()
	second, master = splitMasters(t)
	second.change(ofSecond)

	last = start(t, "c", nil)
	second.lead(1, last)
	awaitSameCopy(t, second, last)
	last.promote(2)
	last.change(ofLast)
	return master, second, last
}

func TestLatestChangeOfSeveralFormerMastersWins(t *testing.T) {
	t.Parallel()
	type entries = map[string]string
	for name, tt := range map[string]struct {
		second, last string
		want         entries
	}{
		"finished entries": {"shared=1 gone=1 back-", "shared=2 gone- back=2", entries{"shared": "2", "back": "2"}},

		"work is removed":       {"job~1", "job-", entries{"shared": "0"}},
		"work is finished":      {"job~1", "job=2", entries{"shared": "0", "job": "2"}},
		"work after a removal":  {"shared-", "shared~2", entries{"shared": "2"}},
		"work after other work": {"shared=1", "shared~2", entries{"shared": "2"}},
	} {
		for order, lastReturnsFirst := range map[string]bool{" in order": false, " in reverse": true} {
			t.Run(name+order, func(t *testing.T) {
				master, second, last := threeMasters(t, tt.second, tt.last)
				if lastReturnsFirst {
					last.rejoin(master)
				}
				second.rejoin(master)
				last.rejoin(master)

				got := master.contents()
				if report := master.lossReports(); !maps.Equal(got, tt.want) || report != "" {
					t.Errorf("the entries are %v with the report %q, want %v and none", got, report, tt.want)
				}
			})
		}
	}
}

func TestDivergedEntryThatDoesNotFitIsReported(t *testing.T) {
	deposed, master := splitMasters(t, func(cfg *Config) { cfg.MaxBytes = lowestMaxBytes })
	master.fillWithOwnEntries()
	deposed.putSized("k", 10_000, asFinished)
	deposed.rejoin(master)

	_, isApplied := master.named().Get("k")
	if report := master.lossReports(); isApplied || !strings.Contains(report, `"k"`) {
		t.Errorf("applied = %v with the report %q, want false and the key", isApplied, report)
	}
}
