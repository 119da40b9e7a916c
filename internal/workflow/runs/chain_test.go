package runs

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The ids are stored, and the Python package's test kit derives the same.
func TestRunRenewsItselfWithIDsOfBoundedLength(t *testing.T) {
	generations := 300
	if *programs > 3 {
		generations = 10_000
	}
	synctest.Test(t, func(t *testing.T) {
		ids, last := make([]string, generations+1), make(chan struct{})
		var months *flow.Workflow[int, int]
		months = flow.Define("months", func(ctx context.Context, n int) (_ int, err error) {
			if ids[n] = flow.ID(ctx); n == generations {
				close(last)
			} else {
				_, err = months.Spawn(ctx, n+1)
			}
			return n, err
		})
		l := newLab(t, 1, nil, months)
		l.must(months.Start(t.Context(), "sub-17", 0))
		select {
		case <-last:
		case <-time.After(time.Hour):
			t.Fatalf("the chain has not ended within an hour; the problems are %v", l.master().Problems())
		}
		for n, want := range map[int]string{
			38: strings.Repeat("months/", 38) + "sub-17" + strings.Repeat("/(months)#1", 38),
			39: "sub-17~dd9ae5ec2b89488719d9153a2e41eaa3/(months)#1",
			76: "sub-17~a448c5d2c3a4ee23e642443e0762d699/(months)#1",
		} {
			if ids[n] != want {
				t.Errorf("generation %d has the id %s, want %s", n, ids[n], want)
			}
		}
		if got := l.master().ParentOf("flow/months/" + ids[39]); got != "flow/months/"+ids[38] {
			t.Errorf("the parent of generation 39 is %s", got)
		}
	})
}

// withAliasedChild starts a run whose id leaves no room for that of its child, and returns both.
func withAliasedChild(t *testing.T, id string, faults map[int]string) (l *lab, parent, child flowapi.Run) {
	ids := make(chan string, 9)
	c := define("c", func(ctx context.Context) error { ids <- flow.ID(ctx); return nap(ctx) })
	l = newLab(t, 1, faults, c, define("w", func(ctx context.Context) error { _, err := c.Call(ctx, 0); return err }))
	parent = named(id + strings.Repeat("x", flowapi.MaxID-len(id)))
	l.insist(func(ctx context.Context, e *Engine) bool { return e.Start(ctx, parent) == nil })
	return l, parent, flowapi.Run{Workflow: "c", ID: <-ids}
}

func (l *lab) expectAfterAWhile(r flowapi.Run, state string) {
	l.t.Helper()
	time.Sleep(10 * time.Minute)
	if rec, _, err := l.master().Read(r); err != nil || rec.State != state {
		l.t.Errorf("the run is %+v, want it %s: %v", rec, state, err)
	}
}

func TestChildWithAnAliasReachesItsParent(t *testing.T) {
	for write := 0; write < 14; write += system.Count(4, 1) {
		synctest.Test(t, func(t *testing.T) {
			id := []string{"", "é/ %", "(a)#1/"}[write%3]
			l, parent, _ := withAliasedChild(t, id, map[int]string{write: diesLosing})
			l.expectAfterAWhile(parent, flowapi.Done)
		})
	}
}

func TestRemovedChildWithAnAliasFailsItsParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, parent, child := withAliasedChild(t, "", nil)
		time.Sleep(time.Second)
		removal, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = l.master().entries().Remove(removal, keyOf(child)) // a lab has no slave that could confirm it
		l.expectAfterAWhile(parent, flowapi.Failed)
	})
}

func TestParentReceivesTheUnreportedEndOfAChildWithAnAlias(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, parent, child := withAliasedChild(t, "", nil)
		time.Sleep(time.Second)
		rec, _, err := l.master().Read(child)
		l.must(err)
		rec.State, rec.Result, rec.Reported = flowapi.Done, []byte("0"), true
		_, err = l.master().store.save(rec)
		l.must(err)
		l.struck <- handsOver
		l.expectAfterAWhile(parent, flowapi.Done)
	})
}
