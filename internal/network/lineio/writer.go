package lineio

import (
	"context"
	"io"
	"runtime"
	"sync"
)

// maxKeptBuffer is the size of the largest buffer that is used again.
const maxKeptBuffer = 1 << 20

// WriterConfig configures a [Writer].
type WriterConfig struct {
	// Conn receives the lines.
	Conn io.Writer
	// MaxQueued is how many bytes may wait to be written before further lines wait for room.
	MaxQueued int
	// OnError is called after each write that fails, whose lines are lost. It may be nil.
	OnError func()
}

// Writer writes the lines of many goroutines to one connection, as many as possible with each system call.
type Writer struct {
	cfg WriterConfig

	// mu guards the fields below.
	mu            sync.Mutex
	queued, spare []byte
	// isWriting is true while a goroutine is responsible for the queued lines.
	isWriting bool
	// written is closed after the next write. It is nil if nobody waits.
	written chan struct{}
}

// NewWriter returns a writer for a connection.
func NewWriter(cfg WriterConfig) *Writer { return &Writer{cfg: cfg} }

// Write queues the line that consists of head and body. It fails only if ctx ends while the queue has no room.
//
// With isAlone the caller may write to the connection itself, which saves waking a goroutine, but blocks the caller
// while the socket is full.
func (w *Writer) Write(ctx context.Context, head, body []byte, isAlone bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queued) > w.cfg.MaxQueued {
		if err := w.awaitWrite(ctx); err != nil {
			return err
		}
	}
	w.queue(head, body, isAlone)
	return nil
}

// WriteUnlimited queues a line even if the queue has no room, and never waits. The caller limits the number of such
// lines.
func (w *Writer) WriteUnlimited(line []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue(line, nil, false)
}

// queue adds a line, and makes sure that it is written. The caller holds mu. If isAlone is true, queue may release mu
// while it writes.
func (w *Writer) queue(head, body []byte, isAlone bool) {
	w.queued = append(w.queued, head...)
	w.queued = append(w.queued, body...)
	w.queued = append(w.queued, '\n')
	if w.isWriting {
		return
	}

	w.isWriting = true
	if isAlone {
		w.writeQueued()
	}
	if w.isWriting {
		go w.writeAll()
	}
}

// Flush returns when all lines have been written, or the connection has failed.
func (w *Writer) Flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.isWriting {
		_ = w.awaitWrite(context.Background()) // That context never ends.
	}
}

// awaitWrite waits for the end of the next write. The caller holds mu, which is released meanwhile.
func (w *Writer) awaitWrite(ctx context.Context) error {
	if w.written == nil {
		w.written = make(chan struct{})
	}
	written := w.written

	w.mu.Unlock()
	defer w.mu.Lock()
	select {
	case <-written:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeAll writes until the queue is empty.
func (w *Writer) writeAll() {
	runtime.Gosched() // The goroutines that are ready can add their lines.

	w.mu.Lock()
	defer w.mu.Unlock()
	for w.isWriting {
		w.writeQueued()
	}
}

// writeQueued writes once, and resets isWriting unless further lines have come. The caller holds mu, which is released
// meanwhile.
func (w *Writer) writeQueued() {
	batch := w.queued
	w.queued = w.spare
	w.spare = nil

	w.mu.Unlock()
	if _, err := w.cfg.Conn.Write(batch); err != nil && w.cfg.OnError != nil {
		w.cfg.OnError()
	}
	w.mu.Lock()

	if cap(batch) <= maxKeptBuffer {
		w.spare = batch[:0]
	}
	if w.written != nil {
		close(w.written)
		w.written = nil
	}
	w.isWriting = len(w.queued) > 0
}
