package main

import (
	"errors"
	"os"

	"github.com/interlok-ha/interlok-ha/flow"
)

// A run of bookings is cancelled in its sleep. The shop that has started it dies of that, and the next one returns.
// Only that return shows that nothing was undone, so that a retry lets the run sleep on.
var _ = define("bookings", func(r run, _ string) (string, error) {
	err := flow.Sleep(r.ctx, ages)
	hasStartedRuns := len(os.Args) > 2
	if errors.Is(err, flow.ErrCancelled) && hasStartedRuns && !isFinishing {
		os.Exit(0)
	}
	return "", err
}, flow.ReturnCancelled())
