package runs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

const day = 24 * time.Hour

// waitFor waits for one of the signals, and calls onTimeout if none comes.
func waitFor(timeout time.Duration, onTimeout part, signals ...string) part {
	return func(ctx context.Context) error {
		var cases []flow.Case
		for _, name := range signals {
			cases = append(cases, flow.Signal[int](name).Into(new(int)))
		}

		_, err := flow.Select(ctx, timeout, cases...)
		if errors.Is(err, flow.ErrTimeout) {
			return onTimeout(ctx)
		}
		return err
	}
}

func bug(context.Context) error { return errors.New("a bug") }

// send sends a signal to the run that start has begun.
func (l *lab) send(name, key, value string) {
	signal := flowapi.Signal{Workflow: "w", ID: "1", Name: name, Key: key, Value: []byte(value)}
	l.insist(func(ctx context.Context, e *Engine) bool { return e.Send(ctx, signal) == nil })
}

func (l *lab) journal() []Event {
	l.t.Helper()
	rec, err := l.master().store.load("flow/w/1")
	l.must(err)
	events, err := l.master().store.journal(rec)
	l.must(err)
	return events
}

// expectSteps checks which steps have run once the given time has passed.
func (l *lab) expectSteps(after time.Duration, steps *ledger, want string) {
	l.t.Helper()
	time.Sleep(after)
	steps.mu.Lock()
	defer steps.mu.Unlock()
	if got := steps.String(); got != want {
		l.t.Errorf("after a further %v the steps are %q, want %q", after, got, want)
	}
}

func TestChangedWaitKeepsItsDeadlineUnlessItIsAnotherOne(t *testing.T) {
	type wait struct {
		timeout time.Duration
		signals string
	}
	for name, tt := range map[string]struct {
		before, after wait
		endsAfter     time.Duration
	}{
		"longer":                {wait{time.Minute, "a"}, wait{day, "a"}, time.Minute},
		"other signal":          {wait{time.Minute, "a"}, wait{time.Minute, "b"}, time.Minute},
		"other signal, shorter": {wait{time.Minute, "a"}, wait{time.Second, "b"}, time.Minute},
		"one shared signal":     {wait{time.Minute, "a b"}, wait{day, "c b"}, time.Minute},
		"no stored names":       {wait{time.Minute, ""}, wait{day, "b"}, time.Minute},
		"shortened names":       {wait{time.Minute, "a b c d e"}, wait{day, "e"}, time.Minute},
		"other signal, longer":  {wait{time.Minute, "a"}, wait{2 * time.Minute, "b"}, 3 * time.Minute},
		"four other signals":    {wait{time.Minute, "a b c d"}, wait{2 * time.Minute, "e"}, 3 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var s ledger
				code := func(w wait) part {
					return waitFor(w.timeout, s.step("close", nil), strings.Fields(w.signals)...)
				}
				l, _, deploy := deployed(t, code(tt.before))
				time.Sleep(time.Second)

				deploy(code(tt.after))
				l.expectSteps(tt.endsAfter-3*time.Second, &s, "")
				l.expectSteps(4*time.Second, &s, "close#1")
			})
		})
	}
}

func TestAddedWaitIsLoggedAndShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		var log bytes.Buffer
		trial := waitFor(time.Minute, s.step("default", nil), "plan")
		l, _, deploy := deployed(t, trial)
		time.Sleep(time.Second)
		l.master().current().mu.Lock()
		l.master().cfg.Log = zerolog.New(&log)
		l.master().current().mu.Unlock()

		deploy(seq(s.step("ask", nil), waitFor(day, s.step("close", nil), "verified"), trial))
		l.send("plan", "k", "1")
		l.expectSteps(2*time.Minute, &s, "ask#1")
		if got := fmt.Sprint(Awaited(l.journal())); got != "[verified]" {
			t.Errorf("the run waits for %s, want [verified]", got)
		}

		l.send("verified", "k", "1")
		l.expect(&s, "done", "ask#1")
		if got := strings.Count(log.String(), "begins anew"); got != 1 {
			t.Errorf("the log has %d lines about the wait, want 1:\n%s", got, &log)
		}
	})
}

func TestStoredTimeoutCountsOnlyIfAStepHasFollowed(t *testing.T) {
	var s ledger
	remind, ask, closing := s.step("remind", nil), s.step("ask", nil), s.step("close", nil)
	trial := func(onTimeout part) part { return waitFor(time.Second, onTimeout, "plan") }
	verify := func(onTimeout part) part { return waitFor(day, onTimeout, "verified") }
	nothing := seq()

	for name, tt := range map[string]struct {
		before, after part
		want          string
	}{
		"same wait":      {trial(bug), trial(closing), "close#1"},
		"longer":         {trial(bug), waitFor(day, closing, "plan"), "close#1"},
		"added step":     {trial(bug), seq(ask, trial(closing)), "ask#1 close#1"},
		"added wait":     {trial(bug), verify(closing), ""},
		"step and wait":  {trial(bug), seq(ask, verify(closing)), "ask#1"},
		"step and sleep": {trial(bug), seq(ask, sleepFor(5*time.Second), verify(closing)), "ask#1"},
		"added scope":    {trial(bug), seq(all(ask, sleepFor(5*time.Second)), verify(closing)), "ask#1.1.1"},
		"followed":       {trial(seq(remind, bug)), verify(seq(remind, closing)), "close#1 remind#1"},
		"followed by a failed step": {
			trial(do("remind", bug)), verify(seq(remind, closing)), "close#1 remind#1",
		},
		"followed after its scope": {
			seq(all(trial(nothing)), remind, bug), seq(all(verify(nothing)), remind, closing), "close#1 remind#1",
		},
		"removed from its branch": {
			seq(all(trial(nothing)), bug), seq(all(nothing), closing), "close#1",
		},
		"followed only in parallel": {
			seq(all(trial(nothing), seq(sleepFor(3*time.Second), remind)), bug),
			all(verify(closing), seq(sleepFor(3*time.Second), remind)),
			"remind#1.2.1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s.keys = nil
				l, _, deploy := deployed(t, tt.before)
				if got := l.outcome(); !strings.HasPrefix(got, flowapi.GivenUp) {
					t.Fatalf("the first release ends with %q, want given-up", got)
				}

				deploy(tt.after)
				l.must(l.master().Retry(t.Context(), named("1")))
				l.expectSteps(time.Minute, &s, tt.want)

				if l.master().Runs("flow/w/1") {
					l.send("verified", "k", "1")
				}
				l.expect(&s, "done", tt.want)
			})
		})
	}
}

// The run resumes when less time is left than its wait had, but a wait that is over cannot outlast a deadline.
func TestStoredTimeoutReplaysNearAFixedDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		deadline := time.Now().Add(35 * time.Second)
		l, _, _ := deployed(t, func(ctx context.Context) error {
			ctx, cancel := context.WithDeadline(ctx, deadline)
			defer cancel()

			award := seq(sleepFor(30*time.Second), s.step("award", nil))
			return all(waitFor(10*time.Second, seq(), "comment"), award)(ctx)
		})
		l.expect(&s, "done", "award#1.2.1")
	})
}

// Whichever write is the last one of a master, the account is not closed.
func TestAddedWaitSurvivesEachCrash(t *testing.T) {
	for _, how := range []string{diesKeeping, diesLosing, programDies, handsOver} {
		for write := 1; write <= 5; write++ {
			synctest.Test(t, func(t *testing.T) {
				var s ledger
				l, _, deploy := deployed(t, waitFor(time.Second, bug, "plan"))
				l.outcome()

				deploy(seq(do("ask", seq()), waitFor(day, s.step("close", nil), "verified")))
				l.must(l.master().Retry(t.Context(), named("1")))
				l.mu.Lock()
				l.faults = map[int]string{l.writes + write: how}
				l.mu.Unlock()

				time.Sleep(10 * time.Second)
				l.send("verified", "k", "1")
				l.expect(&s, "done", "")
			})
		}
	}
}

func TestLaterStepsAgreeWithParallel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	slot := func() string {
		path := ""
		for range 2 * random.IntN(3) {
			path += fmt.Sprint(1+random.IntN(2), ".")
		}
		return "a#" + path + "1"
	}

	for range 2000 {
		first, second, third := slot(), slot(), slot()
		later := laterSteps{}
		later.add(second)
		later.add(third)

		want := !flowapi.Parallel(first, second) || !flowapi.Parallel(first, third)
		if got := later.follow(first); got != want {
			t.Fatalf("%s or %s follows %s: got %t, want %t", second, third, first, got, want)
		}
	}
}
