//go:build !release

package main

import (
	"context"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

// This source is measured with its defaults.
var (
	workflowOptions, producerOptions []profiler.StepOption

	producerFields, endFields string
)

func folderOptions(dir string) folder.Options { return folder.Options{Dir: dir, Renamed: true} }

// committed calls a wrapped workflow, which waits for the commit of its end.
func committed(ctx context.Context, workflow func(context.Context) error) error { return workflow(ctx) }
