package main

import (
	"context"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// The work of these workflows ends at once, and a small cache moves it into the archive.
func init() {
	// A message of notices is reported, and not delivered.
	starters["notices"] = func(ctx context.Context, id string) error {
		notices := connect().Workflow("notices", profiler.Once(), profiler.Remember(ages))
		return notices.Do(ctx, id, func(context.Context) error {
			_, err := call{"notices", id, "notify", "-", "kettle"}.succeed()
			return err
		})
	}

	// The archive keeps the following work for only a week, so it makes no call that a test could expect.
	handle("visits", func(delivery) error { return nil })

	counts := define("counts", func(_ run, item string) (string, error) { return item, nil })
	start := starters["counts"]
	starters["counts"] = func(ctx context.Context, id string) error {
		if err := start(ctx, id); err != nil {
			return err
		}
		_, err := counts.Wait(ctx, id)
		return err
	}
}
