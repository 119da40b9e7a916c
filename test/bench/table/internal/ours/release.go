//go:build release

package main

import (
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

// UPGRADE(0.13.0): These options, and these fields of a reported step, give that release the default guarantees.
var (
	workflowOptions = []profiler.StepOption{profiler.Remember(7 * 24 * time.Hour)}
	producerOptions = []profiler.StepOption{profiler.Fence()}

	producerFields = `,"fence":true`
	endFields      = `,"commit":true`
)

func folderOptions(dir string) folder.Options {
	return folder.Options{Dir: dir, Quiet: time.Millisecond}
}
