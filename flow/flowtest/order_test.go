package flowtest_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

var byInput = flow.OrderBy(func(in string) string { return in })

func TestPausesOfACrowdStayExact(t *testing.T) {
	const runs = 10
	var calls atomic.Int64
	w := flow.Define("busy", func(ctx context.Context, _ int) (bool, error) {
		return flow.Step(ctx, "post", func(context.Context) (bool, error) {
			calls.Add(1)
			return false, fmt.Errorf("post: %w", flow.RetryAfter(errors.New("busy"), time.Hour))
		})
	})

	kit := flowtest.New(t, flowtest.With(w))
	for n := range runs {
		if err := w.Start(kit.Context(), strconv.Itoa(n), n); err != nil {
			t.Fatal(err)
		}
	}

	kit.Advance(59 * time.Minute)
	early := calls.Load()
	kit.Advance(time.Minute)
	if got := calls.Load(); early != runs || got != 2*runs {
		t.Errorf("there are %d calls after 59 minutes and %d after 60, want %d and %d", early, got, runs, 2*runs)
	}
}

func TestMistakesWithOrderByAreRefused(t *testing.T) {
	fn := func(context.Context, string) (bool, error) { return true, nil }
	kit := flowtest.New(t, flowtest.With(flow.Define("w", fn, byInput)))

	// A program that only starts runs never calls Check.
	for want, options := range map[string][]flow.Option{
		"takes the workflow's input, string": {flow.OrderBy(strconv.Itoa)},
		"has a nil function":                 {flow.OrderBy[string](nil)},
		"is given twice":                     {byInput, byInput},
	} {
		w := flow.Define("w", fn, options...)
		wantError(t, flow.Check([]flow.Definition{w}), want)
		wantError(t, w.Submit(kit.Context(), "1", "k"), want)
	}

	scheduled := flow.Define("w", fn, byInput, flow.Schedule("@daily", "UTC"))
	wantError(t, flow.Check([]flow.Definition{scheduled}), "spawn this one as a child")

	w := flow.Define("w", fn, byInput)
	for _, key := range []string{"", strings.Repeat("k", 701), "a\x00b"} {
		wantError(t, w.Start(kit.Context(), "1", key), "must be 1 to 700 bytes")
	}
	if err := w.Start(kit.Context(), "1", strings.Repeat("k", 700)); err != nil {
		t.Errorf("the longest key is refused: %v", err)
	}
}

// The name of a workflow is escaped or shortened in the ids of its children.
func TestCallWithTheOwnKeyIsGivenUp(t *testing.T) {
	for _, name := range []string{"plain", "größe", "100%", strings.Repeat("w", 190)} {
		var w *flow.Workflow[string, bool]
		w = flow.Define(name, func(ctx context.Context, key string) (bool, error) {
			_, err := flow.Map(ctx, []string{key}, 1, w.Call)
			return true, err
		}, byInput)

		_, err := flowtest.Run(t, w, "k")
		wantError(t, err, "a child with its own order key")
	}
}

func TestDeadlockNamesTheHolder(t *testing.T) {
	var inner *flow.Workflow[string, bool]
	outer := flow.Define("outer", func(ctx context.Context, key string) (bool, error) {
		return inner.Call(ctx, key)
	}, byInput)
	inner = flow.Define("inner", outer.Call)

	_, err := flowtest.Run(t, outer, "k", flowtest.With(inner))
	wantError(t, err, "waits behind flow/outer/test,")
}

func TestTimeIsSkippedWhileAChildKeepsTheTurn(t *testing.T) {
	var drops atomic.Int64
	database := flow.Define("database", func(ctx context.Context, _ string) (bool, error) {
		cancelled := flow.Sleep(ctx, time.Hour)
		_, err := flow.Step(ctx, "drop", func(context.Context) (bool, error) {
			if drops.Add(1) == 1 {
				return false, flow.RetryAfter(errors.New("busy"), time.Hour)
			}
			return true, nil
		}, flow.Compensation())
		return false, errors.Join(cancelled, err)
	}, flow.ReturnCancelled())
	provision := flow.Define("provision", func(ctx context.Context, tenant string) (bool, error) {
		if flow.ID(ctx) == "1" {
			return database.Call(ctx, tenant)
		}
		return drops.Load() == 2, nil
	}, byInput)

	kit := flowtest.New(t, flowtest.With(provision, database))
	ctx := kit.Context()
	if err := errors.Join(provision.Start(ctx, "1", "k"), provision.Start(ctx, "2", "k")); err != nil {
		t.Fatal(err)
	}
	kit.Advance(time.Minute)
	if err := provision.Cancel(ctx, "1"); err != nil {
		t.Fatal(err)
	}

	if isAfterDrop, err := provision.Wait(ctx, "2"); err != nil || !isAfterDrop {
		t.Errorf("the second run returns %v, %v, want that it has followed the compensation", isAfterDrop, err)
	}
}
