package runs

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const cycleText = "wait for each other"

// exampleCycle returns a cycle of two transfers in opposite directions.
func exampleCycle(compensates bool) (c cycle) {
	q := &queue{name: "ledger"}
	for _, id := range []string{"t-b", "t-a"} {
		holder := &run{key: keyOf(flowapi.Run{Workflow: q.name, ID: id}), queue: q}
		child := run{key: holder.key + "/child", queue: q}
		booked := progress{completed: []string{"book"}, compensates: compensates}
		c = append(c, waiter{run: holder, progress: booked}, waiter{run: &child, isBehind: true})
	}
	return c
}

// bank is a lab with the workflow w for transfers. The input of w is a list of accounts, "FROM TO…", and its order key
// is FROM. A run first executes the step "book". If there are TO accounts, the run then passes them to the function
// pay, which is a parameter of newBank.
type bank struct {
	*lab
	w      *flow.Workflow[string, int]
	relay  *flow.Workflow[string, int] // It has no order key, and calls w.
	booked arrivals
}

type payment func(ctx context.Context, b *bank, to []string) error

func newBank(t *testing.T, pay payment, options ...flow.Option) *bank {
	b := &bank{}
	byAccount := flow.OrderBy(func(accounts string) string { return strings.Fields(accounts)[0] })
	b.w = flow.Define("w", func(ctx context.Context, accounts string) (int, error) {
		to := strings.Fields(accounts)[1:]
		if err := do("book", b.booked.step)(ctx); err != nil || len(to) == 0 {
			return 0, err
		}
		return 0, pay(ctx, b, to)
	}, append(options, byAccount)...)
	b.relay = flow.Define("relay", func(ctx context.Context, to string) (int, error) { return b.w.Call(ctx, to) })

	b.lab = newLab(t, 1, nil, b.w, b.relay)
	return b
}

// transfer starts runs whose ids are their inputs.
func (b *bank) transfer(inputs ...string) {
	b.t.Helper()
	for _, accounts := range inputs {
		b.must(b.w.Start(b.t.Context(), accounts, accounts))
		time.Sleep(time.Millisecond)
	}
}

func callFirst(ctx context.Context, b *bank, to []string) error {
	_, err := b.w.Call(ctx, to[0])
	return err
}

// selectAny returns a payment that spawns a child for each account. The payment then waits in flow.Select for the first
// child to end. The parameters timeout and others are passed on to that Select.
func selectAny(timeout time.Duration, others ...flow.Case) payment {
	return func(ctx context.Context, b *bank, to []string) error {
		var cases []flow.Case
		for _, account := range to {
			child, err := b.w.Spawn(ctx, account)
			if err != nil {
				return err
			}
			cases = append(cases, child.Into(nil))
		}
		_, err := flow.Select(ctx, timeout, append(cases, others...)...)
		return err
	}
}

func TestOnlyWaitsThatCannotEndAreACycle(t *testing.T) {
	approval := flow.Signal[bool]("approval")
	throughRelay := func(ctx context.Context, b *bank, to []string) error {
		_, err := b.relay.Call(ctx, to[0])
		return err
	}
	besidePolling := func(ctx context.Context, b *bank, to []string) error {
		call := func(ctx context.Context) error { return callFirst(ctx, b, to) }
		return all(call, seq(nap, nap, nap))(ctx)
	}

	// orSlow wraps a payment so that it sleeps for a day if the first TO account is "c". The tests use the transfer "c
	// c" to block the order key "c" for that day.
	orSlow := func(pay payment) payment {
		return func(ctx context.Context, b *bank, to []string) error {
			if to[0] == "c" {
				return flow.Sleep(ctx, 24*time.Hour)
			}
			return pay(ctx, b, to)
		}
	}

	opposite := []string{"a b", "b a"}
	for name, tt := range map[string]struct {
		pay       payment
		transfers []string
		want      string
	}{
		"opposite calls": {
			callFirst, opposite, `"b a" has completed the step "book", and waits for a child that is behind "a b"`,
		},
		"a ring of three":   {callFirst, []string{"a b", "b d", "d a"}, `The run "b d" has completed`},
		"two cycles":        {callFirst, []string{"a b", "b a", "x y", "y x"}, "There is 1 more cycle"},
		"through a relay":   {throughRelay, opposite, `of the workflow "relay" has completed no step`},
		"its own key":       {throughRelay, []string{"a a"}, `waits for a child that is behind "a a"`},
		"beside a branch":   {besidePolling, opposite, cycleText},
		"any stuck child":   {selectAny(flow.Forever), []string{"a b b", "b a a"}, cycleText},
		"a timeout":         {selectAny(time.Hour), opposite, ""},
		"also a signal":     {selectAny(flow.Forever, approval.Into(nil)), opposite, ""},
		"a late signal":     {selectAny(flow.Forever, approval.Into(nil)), []string{"a b b b b", "b a a a a"}, ""},
		"also a slow child": {orSlow(selectAny(flow.Forever)), []string{"c c", "a b c", "b a"}, ""},
		"a chain":           {orSlow(callFirst), []string{"c c", "a b", "b c"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBank(t, tt.pay)
				b.transfer(tt.transfers...)
				time.Sleep(time.Minute)

				b.expectProblem(cycleText, tt.want != "")
				if tt.want != "" {
					b.expectProblem(tt.want, true)
				}
			})
		})
	}
}

func TestCycleIsReportedUntilItsRemediesAreFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBank(t, callFirst)
		b.transfer("a b", "b a", "x a")
		time.Sleep(time.Minute)
		b.expectProblem(`"x a"`, false)

		b.struck <- diesKeeping
		time.Sleep(time.Minute)
		b.expectProblem(`Nothing undoes the step "book"`, true)
		b.expectProblem("messages cancel --workflow w 'b a'", true)

		b.must(b.master().Cancel(t.Context(), named("b a")))
		b.expectProblem(cycleText, false)
		time.Sleep(time.Minute)
		b.must(b.master().Retry(t.Context(), named("b a")))
		time.Sleep(time.Minute)

		done, err := b.w.List(t.Context(), flow.Filter{State: flow.StateDone})
		b.must(err)
		if len(done) != 6 || len(b.booked.ids) != 6 {
			t.Errorf("%d runs are done, and %q have booked, want six of each", len(done), b.booked.ids)
		}
	})
}

func TestSearchForCyclesReadsNeitherUnchangedRunsNorThoseBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBank(t, callFirst)
		b.transfer("a b", "b a")
		for i := range 50 {
			b.transfer("a " + strconv.Itoa(i))
		}
		time.Sleep(time.Minute)

		term := b.master().current()
		first := term.readWaitGraph(nil)
		if len(first) != 4 {
			t.Errorf("the search has visited %d runs, want the two holders and their children", len(first))
		}
		for r, w := range term.readWaitGraph(first) {
			if !w.isBehind && &w.completed[0] != &first[r].completed[0] {
				t.Errorf("the search has read %s again", r.key)
			}
		}
	})
}

func TestLongCycleIsShortened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ring = maxNamedRuns + 3
		b := newBank(t, callFirst)
		for i := range ring {
			b.transfer(fmt.Sprint(i, (i+1)%ring))
		}
		time.Sleep(time.Minute)
		b.expectProblem("The cycle has 3 more runs", true)
	})
}

// BenchmarkOrderCycle measures how long it takes to find a cycle of waiting runs and to describe it for the status.
// Many other runs wait behind the runs of that cycle.
func BenchmarkOrderCycle(b *testing.B) {
	for _, runs := range []int{2000, 20_000} {
		b.Run(fmt.Sprint("runs=", runs), func(b *testing.B) {
			l := newBacklog(b, runs, 2)
			tasks := make(chan flowapi.Task, 2)
			l.work(func(task flowapi.Task) { tasks <- task })
			for range 2 {
				task := <-tasks
				other := map[string]string{"0": "1", "1": "0"}[task.ID]
				child := flowapi.Run{Workflow: "w", ID: "w/" + task.ID + "/(w)#1", Child: true, OrderKey: other}
				l.must(l.Start(b.Context(), child))

				wait := flowapi.Report{Attempt: task.Attempt, Op: flowapi.OpSleep, Step: "(wait)#1", Ms: maxWaitMs}
				wait.Signals = []string{"(w)#1#1"}
				_, err := l.Report(b.Context(), wait)
				l.must(err)
				l.report(task, flowapi.OpIdle, "")
			}

			term := l.current()
			var inSearch time.Duration
			for b.Loop() {
				began := time.Now()
				found := term.readWaitGraph(nil).cycles()
				inSearch += time.Since(began)

				term.mu.Lock()
				term.cycles = found
				term.mu.Unlock()
				if got := l.Problems(); len(got) != 1 {
					b.Fatalf("the problems are %v, want the cycle", got)
				}
			}
			b.ReportMetric(float64(inSearch)/float64(b.N), "ns/search")
			b.ReportMetric(float64(b.Elapsed()-inSearch)/float64(b.N), "ns/status")
		})
	}
}
