package profiler

import (
	"log/slog"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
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

// reportNestedWrites reports the files that have grown while the effect ran. A goroutine that writes in the
// background cannot be told from the effect, because the file's bufio.Writer does not show who calls it.
func (e *effect) reportNestedWrites(before []delivery.DraftSize) {
	a := e.attempt
	for _, size := range before {
		path, hasGrown := size.HasGrown()
		if !hasGrown {
			continue
		}

		slog.Warn("profiler: a file has grown during a nested effect; unless another goroutine wrote that content, a "+
			"second try would lack it, so write it directly in the function of the file's own folder.Produce",
			"workflow", a.workflow.name, "id", a.id, "effect", e.name, "path", path)
		a.reportMistake(call.NestedWrite, e.name, path)
	}
}
