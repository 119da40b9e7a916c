package runs

import (
	"context"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/flow"
)

func TestResultThatCannotBeStoredIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, effects := 0, 0
		l := newLab(t, 1, nil, flow.Define("w", func(ctx context.Context, _ int) (any, error) {
			if attempts++; attempts < 3 {
				return flow.Step(ctx, "s", func(context.Context) (any, error) { effects++; return math.NaN(), nil })
			}
			return flow.Step(ctx, "s", func(context.Context) (struct{}, error) { effects++; return struct{}{}, nil })
		}))
		l.start("0")
		for range 2 {
			if got := l.outcome(); !strings.Contains(got, "NaN; the step has taken effect") {
				t.Errorf("the outcome is %s", got)
			}
			l.must(l.master().Retry(t.Context(), named("1")))
		}
		if got := l.outcome(); !strings.HasPrefix(got, "done") || effects != 1 {
			t.Errorf("the outcome is %s after %d effects", got, effects)
		}
	})
}
