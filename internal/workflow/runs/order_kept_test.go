package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// firstChild is the id of the child that the run k1 of the workflow w has started.
const firstChild = "w/k1/(child)#1"

// note returns a step that records its name, and then takes the given time. It ignores a cancel.
func (a *arrivals) note(name string, takes time.Duration, options ...flow.StepOption) part {
	return do(name, func(context.Context) error {
		a.mu.Lock()
		a.ids = append(a.ids, name)
		a.mu.Unlock()

		time.Sleep(takes)
		return nil
	}, options...)
}

// saga returns the workflow "child", which waits until it is cancelled, and then calls undo.
func saga(undo part) *flow.Workflow[int, int] {
	return define("child", func(ctx context.Context) error {
		return errors.Join(flow.Sleep(ctx, 1000*time.Hour), undo(ctx))
	}, flow.ReturnCancelled())
}

// cancelParent starts the runs k1 and k2 with the same order key. The run k1 calls the workflow child, and is cancelled
// while it waits for the result.
func cancelParent(t *testing.T, got *arrivals, child *flow.Workflow[int, int]) *lab {
	l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
		if flow.ID(ctx) != "k1" {
			return got.note("next", 0)(ctx)
		}
		_, err := child.Call(ctx, 0)
		return err
	}))

	l.startKeyed("k1", "k2")
	time.Sleep(time.Second)
	l.must(l.master().Cancel(t.Context(), named("k1")))
	return l
}

func (l *lab) expectAhead(key, want string) {
	l.t.Helper()
	if got := l.master().Ahead(key); got.Workflow+"/"+got.ID != want {
		l.t.Errorf("%s is behind %s/%s, want %s", key, got.Workflow, got.ID, want)
	}
}

func TestChildInAStepKeepsTheTurnOfItsCancelledParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := cancelParent(t, &got, define("child", got.note("slow", 10*time.Minute)))

		got.expectAfter(t, heldAfter+time.Minute, "slow")
		l.expectAhead("flow/w/k2", "child/"+firstChild)
		l.expectAdvice(`keeps the turn of its cancelled ancestor "k1"`, true)
		l.expectAdvice("has not returned", true)

		got.expectAfter(t, 5*time.Minute, "slow next")
		l.expectAdvice("cancelled ancestor", false)
	})
}

func TestGivenUpCompensationKeepsTheTurnWithoutTheParentsRecord(t *testing.T) {
	for _, remedy := range []string{"retry", "cancel"} {
		synctest.Test(t, func(t *testing.T) {
			var got arrivals
			var isMended atomic.Bool
			undo := do("undo", func(context.Context) error {
				if !isMended.Load() {
					return errors.New("down")
				}
				return nil
			}, flow.Compensation(), flow.Attempts(1))
			l := cancelParent(t, &got, saga(undo))

			// The next master lacks the cancelled run, as it does after an eviction.
			time.Sleep(time.Second)
			l.forgetEntry("flow/w/k1")
			l.struck <- handsOver
			got.expectAfter(t, time.Duration(system.Count(10, 60))*time.Minute, "")

			l.expectAhead("flow/w/k2", "child/"+firstChild)
			l.expectProblem(`keeps the turn of its cancelled ancestor "k1" of the workflow "w"`, true)
			l.expectProblem("messages "+remedy+" --workflow child", true)
			_, _, stuck := Skipping{l.master()}.Skip(0)
			if want := firstChild + ", which keeps the turn"; !strings.Contains(fmt.Sprint(stuck), want) {
				t.Errorf("a test kit reports %v, want %q", stuck, want)
			}

			isMended.Store(true)
			if child := runOf("flow/child/" + firstChild); remedy == "retry" {
				l.must(l.master().Retry(t.Context(), child))
			} else {
				l.must(l.master().Cancel(t.Context(), child))
			}
			got.expectAfter(t, time.Second, "next")
			l.expectProblem("cancelled ancestor", false)
			l.expectNoLanes()
		})
	}
}

// forgetEntry removes a cache entry, so that the next master does not find it.
func (l *lab) forgetEntry(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	var others []written
	for _, w := range l.log {
		if w.key != key {
			others = append(others, w)
		}
	}
	l.log = others
	l.committed = len(others)
}

// expectNoLanes checks that the master no longer has a line of runs for any order key, nor any run that it holds back
// after a retry.
func (l *lab) expectNoLanes() {
	l.t.Helper()
	t := l.master().current()
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, q := range t.queues {
		if len(q.lanes) > 0 || q.keyed != 0 {
			l.t.Errorf("%s has %d lanes and %d runs with keys, want none", q.name, len(q.lanes), q.keyed)
		}
	}
	if d := t.deferred; len(d.due)+len(d.waiting)+len(d.gathered) > 0 {
		l.t.Errorf("the deferred runs are %+v, want none", d)
	}
}

func TestRetriedParentWaitsForTheCompensationOfItsChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := cancelParent(t, &got, saga(got.note("undo", time.Minute, flow.Compensation())))
		l.must(l.master().Retry(t.Context(), named("k1")))

		got.expectAfter(t, 50*time.Second, "undo")
		got.expectAfter(t, 20*time.Second, "undo next")
		l.expectNoLanes()
	})
}

func TestChildOfARunThatIsDoneKeepsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		child := saga(got.note("undo", time.Hour, flow.Compensation()))
		l := newLab(t, 1, nil, child, define("w", func(ctx context.Context) error {
			if flow.ID(ctx) != "k1" {
				return got.note("next", 0)(ctx)
			}
			_, err := child.Spawn(ctx, 0)
			return err
		}))

		l.startKeyed("k1")
		time.Sleep(time.Second)
		l.must(l.master().Cancel(t.Context(), named("k1")))
		time.Sleep(time.Second)
		l.startKeyed("k2")
		got.expectAfter(t, time.Second, "undo next")
		time.Sleep(time.Hour)
	})
}

func TestFamilyWithoutOrderKeysStoresNoTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := define("child", nap)
		l := newLab(t, 1, nil, child, flow.Define("w", child.Call))
		l.start("0")
		time.Sleep(time.Second)
		l.must(l.master().Cancel(t.Context(), named("1")))
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&ledger{}, "done", "")

		l.mu.Lock()
		defer l.mu.Unlock()
		for _, w := range l.log {
			for _, field := range []string{`"keeps"`, `"waitsFor"`, `"behind"`, `"place"`} {
				if strings.Contains(string(w.value), field) {
					t.Errorf("%s is stored with the field %s, want it without", w.key, field)
				}
			}
		}
	})
}
