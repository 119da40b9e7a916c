//go:build release

package main

import (
	"cmp"
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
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

// committed calls a wrapped workflow, and waits for the commit of its end.
//
// UPGRADE(0.13.0): In that release only the adapters wait, so this makes the internal calls that they make.
func committed(ctx context.Context, workflow func(context.Context) error) error {
	inner, d := delivery.New(ctx, delivery.Source{Awaits: true})
	err := workflow(inner)
	return cmp.Or(err, d.Wait(ctx))
}
