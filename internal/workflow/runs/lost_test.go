package runs

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/flow"
)

func returning[T any](s *ledger, result T) part {
	return func(ctx context.Context) error {
		_, err := flow.Step(ctx, "s", func(ctx context.Context) (T, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.keys = append(s.keys, strings.TrimPrefix(flow.Key(ctx), "w/1/"))
			return result, nil
		})
		return err
	}
}

func TestEachRetryRepeatsAStepWhoseResultIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, deploy := deployed(t, seq(s.step("paid", nil), returning(&s, math.NaN())))
		l.expect(&s, "NaN; the step has taken effect", "paid#1 s#1")
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&s, "NaN; the step has taken effect", "paid#1 s#1 s#1")
		deploy(seq(s.step("paid", nil), returning(&s, 1.0), nap))
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&s, "done", "paid#1 s#1 s#1 s#1")
	})
}

func TestOneRetryRepeatsTheLostResultsOfAllBranches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, deploy := deployed(t, all(returning(&s, math.NaN()), returning(&s, math.NaN())))
		l.expect(&s, "given-up", "s#1.1.1 s#1.2.1")
		deploy(all(seq(returning(&s, 1.0), nap), returning(&s, 2.0)))
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&s, "done", "s#1.1.1 s#1.1.1 s#1.2.1 s#1.2.1")
	})
}

func TestStepWhoseResultIsNotNeededStaysCompleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s ledger
		l, _, deploy := deployed(t, returning(&s, math.NaN()))
		l.expect(&s, "given-up", "s#1")
		deploy(seq(returning(&s, struct{}{}), nap))
		l.must(l.master().Retry(t.Context(), named("1")))
		l.expect(&s, "done", "s#1")
	})
}
