package instance

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
)

// logBufferSize is how many bytes of log lines a LogWriter buffers, which is some thousand lines.
const logBufferSize = 256 << 10

// LogWriter buffers log lines and writes them to another writer on a separate goroutine. Thus a terminal,
// pipe or log service that does not read cannot delay the heartbeats. If the buffer is full, LogWriter drops
// new lines and counts them. Its methods are safe for concurrent use.
type LogWriter struct {
	out           io.Writer
	reportDropped func(lines uint64)
	dropped       atomic.Uint64
	writes        async.Queue

	mu           sync.Mutex // guards the fields below
	lines        []byte     // the lines that wait for the next call of write
	newlyDropped uint64     // how many lines were dropped since the buffer became full
}

// NewLogWriter returns a LogWriter that writes to out. If lines were dropped, it calls missed with their
// number before it writes the next line. The function missed may write to out, and may be nil.
func NewLogWriter(out io.Writer, missed func(lines uint64)) *LogWriter {
	return &LogWriter{out: out, reportDropped: missed}
}

// Write adds one whole line to the buffer. It never fails.
func (w *LogWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// If lines are waiting or were dropped, a call of write is queued already.
	if len(w.lines) == 0 && w.newlyDropped == 0 {
		w.writes.Post(w.write)
	}

	if w.newlyDropped > 0 || len(w.lines)+len(line) > logBufferSize {
		w.newlyDropped++
		w.dropped.Add(1)
	} else {
		w.lines = append(w.lines, line...)
	}
	return len(line), nil
}

// write flushes the buffered lines to w.out. If lines were dropped because the buffer was full, it then calls
// w.reportDropped with their number.
func (w *LogWriter) write() {
	w.mu.Lock()
	lines := w.lines
	gap := w.newlyDropped
	w.lines = nil
	w.newlyDropped = 0
	w.mu.Unlock()

	for line := range bytes.Lines(lines) {
		if _, err := w.out.Write(line); err != nil {
			w.dropped.Add(1)
		}
	}

	if gap > 0 && w.reportDropped != nil {
		w.reportDropped(gap)
	}
}

// Dropped returns how many lines were not written.
func (w *LogWriter) Dropped() uint64 { return w.dropped.Load() }

// Flush waits until all buffered lines are written. It returns false if that takes longer than wait.
func (w *LogWriter) Flush(wait time.Duration) bool {
	return async.Within(w.writes.Post(func() {}), wait)
}
