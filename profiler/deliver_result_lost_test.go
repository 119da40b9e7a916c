package profiler_test

import (
	"context"
	"log"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestLostFieldIsLoggedOnceForEachNameAndType(t *testing.T) {
	type amount struct {
		Currency string
		cents    int
	}
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	err := inMemory().Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		for i, result := range []any{"plain", amount{"EUR", 98765}, amount{"USD", 98765}, int64(1 << 60)} {
			for _, name := range []string{"withdraw", "deposit"} {
				fn := func(context.Context, string) (any, error) { return result, nil }
				if _, err := profiler.Effect(ctx, name, strconv.Itoa(i), fn); err != nil {
					return err
				}
			}
		}
		return nil
	})

	for part, want := range map[string]int{"field=": 4, "effect=withdraw": 2, "field=result.cents": 2, "98765": 0} {
		if err != nil || strings.Count(logged.String(), part) != want {
			t.Errorf("got %v, and want %q %d times in %s", err, part, want, &logged)
		}
	}
}
