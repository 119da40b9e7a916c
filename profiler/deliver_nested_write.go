package profiler

import (
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

// Each try of folder.Produce has to write its whole file, but skips the completed effects inside it. So what such an
// effect has written is missing from the second try. This file reports that already at the first try.

// draftSizes returns the sizes of the files inside whose write functions the effect is about to run.
func (e *effect) draftSizes() (sizes []delivery.DraftSize) {
	if e.part != nil {
		sizes = e.part.outputs.AppendSizes(sizes)
	}
	for a := e.attempt; a != nil; a = a.outer {
		sizes = a.outputs.AppendSizes(sizes)
	}
	return sizes
}

// reportNestedWrites reports the files that have grown while the effect ran.
func (e *effect) reportNestedWrites(before []delivery.DraftSize) {
	a := e.attempt
	for _, size := range before {
		path, hasGrown := size.HasGrown()
		if !hasGrown {
			continue
		}

		slog.Warn("profiler: a file was written from inside a nested effect, and lacks that content if it has to be "+
			"written again; write it directly in the function of its own folder.Produce",
			"workflow", a.workflow.name, "id", a.id, "effect", e.name, "path", path)
		a.reportMistake(ledger.NestedWrite, e.name, path)
	}
}
