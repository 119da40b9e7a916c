package flow_test

import (
	"context"
	"errors"
	"log"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestErrorsAreLoggedOnce(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // the default handler of slog writes there
	tries := 0
	_, _ = flowtest.Run(t, flow.Define("w", func(ctx context.Context, _ int) (int, error) {
		return flow.Step(ctx, "pay", func(context.Context) (int, error) {
			if tries++; tries == 1 {
				panic("oops")
			}
			return 0, flow.Permanent(errors.New("declined"))
		})
	}), 0)
	for _, want := range []string{
		`WARN flow: a step has failed workflow=w id=test step=pay#1 permanent=false error="panic: oops\ngoroutine`,
		"step=pay#1 permanent=true error=declined",
		"ERROR flow: a workflow has failed workflow=w id=test",
	} {
		if strings.Count(logged.String(), want) != 1 {
			t.Errorf("want %q once in %s", want, &logged)
		}
	}
}

// records receives the lines of the default logger until the test ends.
type records chan string

func (r records) Write(b []byte) (int, error) { r <- string(b); return len(b), nil }

func record(t *testing.T) records {
	r, old := make(records, 1000), log.Writer()
	t.Cleanup(func() { log.SetOutput(old) })
	log.SetOutput(r)
	return r
}

func (r records) await(t *testing.T, parts ...string) {
	t.Helper()
	for late := time.After(time.Minute); ; {
		select {
		case line := <-r:
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return
			}
		case <-late:
			t.Fatalf("no line has %q", parts)
		}
	}
}

func TestExhaustedStepLogsAnError(t *testing.T) {
	logged := record(t)
	w := flow.Define("w", func(ctx context.Context, _ int) (int, error) {
		return flow.Step(ctx, "pay", func(context.Context) (int, error) { return 0, errors.New("no answer") })
	}, flow.Attempts(1))
	if err := w.Start(flowtest.New(t, flowtest.With(w)).Context(), "o-1", 0); err != nil {
		t.Fatal(err)
	}
	logged.await(t, "ERROR flow: a run is given up workflow=w id=o-1", "no answer")
}

func TestReplayWarnsOfItemsInAnotherOrder(t *testing.T) {
	logged, names := record(t), []string{"a", "b"}
	_, err := flowtest.Run(t, flow.Define("w", func(ctx context.Context, _ int) (int, error) {
		slices.Reverse(names)
		_, err := flow.Map(ctx, names, 1, func(context.Context, string) (int, error) { return 0, nil })
		return 0, err
	}), 0, flowtest.Replay())
	if err != nil {
		t.Fatal(err)
	}
	logged.await(t, "WARN flow: Map has its items in another order", "workflow=w id=test")
}
