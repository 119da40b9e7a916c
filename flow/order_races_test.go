package flow_test

import (
	"context"
	"log"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestOnlyParallelSpawnsWithOneKeyAreLogged(t *testing.T) {
	for name, tt := range map[string]struct {
		batches  [][]string // The batches run one after the other, each with a Map over its keys.
		limit    int
		warnings int
	}{
		"other keys":        {batches: [][]string{{"a", "b"}}},
		"one after another": {batches: [][]string{{"a", "b"}, {"b", "a"}}},
		"a limit of one":    {batches: [][]string{{"a", "a"}}, limit: 1},
		"two races":         {batches: [][]string{{"a", "b", "a", "b"}}, warnings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var logged strings.Builder
			defer log.SetOutput(log.Writer())
			log.SetOutput(&logged)

			board := flow.Define("board", func(context.Context, string) (int, error) { return 0, nil },
				flow.OrderBy(func(key string) string { return key }))

			// Parallel branches that start children with the same order key must cause a warning, even if their calls
			// of Spawn do not overlap in time. To test that, the channel lets only one branch at a time call Spawn.
			alone := make(chan bool, 1)
			spawn := func(ctx context.Context, key string) (int, error) {
				alone <- true
				defer func() { <-alone }()
				_, err := board.Spawn(ctx, key)
				return 0, err
			}

			parent := flow.Define("parent", func(ctx context.Context, batches [][]string) (int, error) {
				_, err := flow.Map(ctx, batches, 1, func(ctx context.Context, keys []string) ([]int, error) {
					return flow.Map(ctx, keys, tt.limit, spawn)
				})
				return 0, err
			})
			if _, err := flowtest.Run(t, parent, tt.batches, flowtest.With(board)); err != nil {
				t.Fatal(err)
			}

			if got := strings.Count(logged.String(), "in any order"); got != tt.warnings {
				t.Errorf("the log has %d warnings, want %d: %s", got, tt.warnings, &logged)
			}
		})
	}
}
