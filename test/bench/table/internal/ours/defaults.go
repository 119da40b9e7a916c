//go:build !release

package main

import (
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
)

// This source is measured with its defaults.
var (
	workflowOptions, producerOptions []profiler.StepOption

	producerFields, endFields string
)

func folderOptions(dir string) folder.Options { return folder.Options{Dir: dir, Renamed: true} }
