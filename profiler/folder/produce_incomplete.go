package folder

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// A file is incomplete if its content is collected by work that a later delivery skips. After Each, Produce therefore
// fails unless the program declares the file independent. After a skipped Produce, the file is only reported.

var errFollowsEach = errors.New("the handler has called profiler.Each, which skips its done parts after a takeover, " +
	"so the file would lack what they have collected; compute the content in a plain loop, or call Produce inside " +
	"each part, with the context of the part; if the file needs nothing from the parts, pass folder.Independent()")

// outputRemedy is the advice about an incomplete file. A new upload of the input would repeat all its effects.
const outputRemedy = "if it lacks rows, send its receiver only those, " +
	"and let the function of its own folder.Produce compute its content"

// produceOption is an option of [Produce].
type produceOption func(*production)

// Independent is an option of [Produce]. It declares that the file needs nothing that the parts of an earlier call of
// [profiler.Each] have collected, not even their count. A receipt with a fixed text is such a file.
func Independent() produceOption { //nolint:revive // Programs only pass the option on.
	return func(p *production) { p.isIndependent = true }
}

// lossesKey is the key under which the context of a handler of Consume has the *losses of that call.
type lossesKey struct{}

// reportOutput reports a file that was written after a skipped one. Only under Consume does the status show it too.
func reportOutput(ctx context.Context, path string) {
	const what = "was written after an earlier Produce was skipped, so it lacks anything that was collected there"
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
