package folder

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A file is incomplete if its content is collected by work that a later delivery skips. That cannot be an error,
// because such a file looks like a receipt that needs nothing from that work. So it is only reported.

// outputRemedy is the advice about such a file. A new upload of the input would repeat all its effects.
const outputRemedy = "if it lacks rows, send its receiver only those, " +
	"and let the function of its own folder.Produce compute its content"

// skippedWork describes the work that this attempt or part has skipped so far, or returns "".
func skippedWork(outputs *delivery.Outputs) string {
	switch {
	case outputs.IsRehearsed:
		return ""
	case outputs.SkippedParts.Load() > 0:
		return "Each had skipped done parts"
	case outputs.SkippedFile.Load():
		return "an earlier Produce was skipped"
	}
	return ""
}

// lossesKey is the key under which the context of a handler of Consume has the *losses of that call.
type lossesKey struct{}

// reportOutput reports a file that was written after skipped work. Only under Consume does the status show it too.
func reportOutput(ctx context.Context, path, skipped string) {
	what := "was written after " + skipped + ", so it lacks anything that was collected there"
	if l, ok := ctx.Value(lossesKey{}).(*losses); ok {
		l.reportPath(path, what, outputRemedy)
		return
	}
	slog.Warn("folder: a file "+what+"; "+outputRemedy, "id", profiler.ID(ctx), "path", path)
}

// watched returns a function that calls write, and has the profiler report a nested effect that uses its writer.
func (d draft) watched(f *os.File, write writeFunc) writeFunc {
	return func(ctx context.Context, w io.Writer) error {
		buffer, _ := w.(*bufio.Writer) // The function fill passes one.
		stop := delivery.OutputsOf(ctx).Watch(d.target, func() int64 { return writtenSize(f, buffer) })
		defer stop()
		return write(ctx, w)
	}
}

// writtenSize returns how many bytes were written to the buffer of a file.
//
// The writes cannot be counted as they happen, because csv.NewWriter has to get the bufio.Writer itself. A correct
// program may be writing in another goroutine, and must not fail the race detector for the read of one integer here.
//
//go:norace
func writtenSize(f *os.File, buffer *bufio.Writer) int64 {
	flushed, _ := f.Seek(0, io.SeekCurrent) // After an error, only the buffer counts.
	return flushed + int64(buffer.Buffered())
}
