package runs

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// charge receives the signal cents, and calls a step that has the value as its name.
func charge[T any](s *ledger) part {
	return func(ctx context.Context) error {
		cents, err := flow.Signal[T]("cents").Receive(ctx, day)
		if err != nil {
			return err
		}
		return s.step(fmt.Sprint(cents), nil)(ctx)
	}
}

// sendCents sends each value as the command line does. A value that begins with "!" gets a key of its sender's choice.
func (l *lab) sendCents(values ...string) {
	for _, value := range values {
		key := flowapi.KeylessPrefix + rand.Text()
		if strings.HasPrefix(value, "!") {
			key = rand.Text()
		}
		l.send("cents", key, strings.TrimPrefix(value, "!"))
	}
}

// ignored lists the values of the signals that the run has ignored, each with the reason.
func (l *lab) ignored() string {
	events := l.journal()
	reasons := IgnoredSignals(events)

	var list []string
	for _, i := range slices.Sorted(maps.Keys(reasons)) {
		list = append(list, string(events[i].Value)+" "+reasons[i])
	}
	return strings.Join(list, ", ")
}

func TestRetrySkipsAMistypedSignal(t *testing.T) {
	var s ledger
	number, anything := charge[int](&s), charge[any](&s)
	const misfit = "does not fit its type"

	for name, tt := range map[string]struct {
		before, after           part
		values                  string
		outcome, steps, ignored string
	}{
		"corrected":        {number, number, `"a" 2`, "done", "2#1", `"a" misfit`},
		"corrected by key": {number, number, `"a" !2`, "done", "2#1", `"a" misfit`},
		"mistyped twice":   {number, number, `"a" "b" 3`, "done", "3#1", `"a" misfit, "b" misfit`},
		"not corrected":    {number, number, `"a" "b"`, misfit, "", ""},
		"with a key":       {number, number, `!"a" 2`, misfit, "", ""},
		"key in between":   {number, number, `"a" !"b" 3`, misfit, "", ""},
		"mended code":      {number, seq(anything, anything), `"a" 2`, "done", "2#1 a#1", ""},
		"next wait":        {number, seq(number, nap, number), `"a" 2 3`, "done", "2#1 3#1", `"a" misfit`},
		"branches": {
			all(number, seq(nap, number)), all(number, seq(nap, number)), `"a" 2`,
			"done", "2#1.1.1 2#1.2.1", `"a" misfit`,
		},
		"retried for another reason": {bug, number, `"a" 2`, misfit, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s.keys = nil
				l, _, deploy := deployed(t, tt.before)
				l.sendCents(strings.Fields(tt.values)...)
				l.expect(&s, flowapi.GivenUp, "")

				deploy(tt.after)
				l.must(l.master().Retry(t.Context(), named("1")))
				l.expect(&s, tt.outcome, tt.steps)
				if got := l.ignored(); got != tt.ignored {
					t.Errorf("the ignored signals are %q, want %q", got, tt.ignored)
				}
			})
		})
	}
}

func TestSkippedSignalStaysSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, deploy := deployed(t, seq(charge[int](&s), nap))
		l.sendCents(`"a"`, "2")
		l.expect(&s, flowapi.GivenUp, "")
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expectSteps(time.Second, &s, "2#1")

		deploy(seq(charge[any](&s), nap))
		l.expect(&s, "done", "2#1")
	})
}

func TestSignalThatAStepHasFollowedIsNotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, deploy := deployed(t, seq(charge[any](&s), nap))
		l.sendCents(`"a"`, "2")
		l.expectSteps(time.Second, &s, "a#1")

		deploy(seq(charge[int](&s), nap))
		for range 2 {
			l.expect(&s, "the value of cents#1 does not fit its type", "a#1")
			l.must(l.master().Retry(t.Context(), named("1")))
		}
		if got := l.ignored(); got != "" {
			t.Errorf("the ignored signals are %q, want none", got)
		}
	})
}

func TestStoredSignalWithAnUnmarkedKeyIsKeyless(t *testing.T) {
	for key, want := range map[string]bool{
		"MZXW6YTBOIQGC3TEEBRGC6RAON": true,
		"01ARZ3NDEKTSV4RRFFQ69G5FAV": false,
		"EVENT":                      false,
		"":                           false,
	} {
		e := Event{Type: EventSignal, Key: key}
		if got := e.isKeyless(); got != want {
			t.Errorf("the signal with the key %q is keyless: got %t, want %t", key, got, want)
		}
	}
}

func TestDuplicateSignalIsMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, _ := deployed(t, nap)
		l.send("paid", "event-1", "1")
		l.send("packed", "event-1", "2")
		l.send("paid", "event-2", "3")
		l.send("paid", "event-1", "4")
		if got, want := l.ignored(), "4 duplicate"; got != want {
			t.Errorf("the ignored signals are %q, want %q", got, want)
		}
	})
}
