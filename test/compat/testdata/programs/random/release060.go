//go:build !release050

package main

import "github.com/interlok-ha/interlok-ha/profiler"

// Release 0.6.0 has added these names.
var (
	undo     = profiler.Undo
	graceful = profiler.Graceful
	remember = profiler.Remember
)
