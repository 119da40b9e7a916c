//go:build release050

package main

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Release 0.5.0 lacks these names. With -only050 nothing calls them.
var (
	undo     func(context.Context, string, string, func(context.Context, string) error) error
	graceful func() profiler.StepOption
	remember func(time.Duration) profiler.StepOption
)
