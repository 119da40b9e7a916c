package apihttp

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// JSONStream streams JSON objects to an HTTP client. It uses server-sent events if the client accepts them,
// and otherwise one object per line.
type JSONStream struct {
	body io.Writer
	rc   *http.ResponseController
	sse  bool
}

// timedWriter sets a deadline before each write, because a client that reads nothing for WriteTimeout counts as gone.
type timedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (t timedWriter) Write(b []byte) (int, error) {
	_ = t.rc.SetWriteDeadline(time.Now().Add(WriteTimeout))
	return t.w.Write(b)
}

// NewJSONStream sets the header of the response, and returns its stream.
func NewJSONStream(w http.ResponseWriter, r *http.Request) *JSONStream {
	rc := http.NewResponseController(w)
	l := &JSONStream{body: timedWriter{w, rc}, rc: rc}
	l.sse = strings.Contains(r.Header.Get("Accept"), "text/event-stream")

	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Type", "application/x-ndjson")
	if l.sse {
		h.Set("Content-Type", "text/event-stream")
	}
	return l
}

// Write sends v as JSON, and reports whether that succeeded. With server-sent events, kind is the event type.
func (l *JSONStream) Write(kind string, v any) bool {
	if !l.sse {
		return json.NewEncoder(l.body).Encode(v) == nil
	}

	b, err := json.Marshal(v)
	if err != nil {
		return false
	}
	_, err = fmt.Fprintf(l.body, "event: %s\ndata: %s\n\n", kind, b)
	return err == nil
}

// Flush sends what was written, and reports whether that succeeded.
func (l *JSONStream) Flush() bool {
	_ = l.rc.SetWriteDeadline(time.Now().Add(WriteTimeout))
	return l.rc.Flush() == nil
}

// Buffer collects the given number of bytes for each write. The caller has to flush the returned writer.
func (l *JSONStream) Buffer(size int) *bufio.Writer {
	buffer := bufio.NewWriterSize(l.body, size)
	l.body = buffer
	return buffer
}

// Abort makes net/http omit the last chunk, so that the client cannot mistake a part of the stream for the whole.
func (l *JSONStream) Abort() { _ = l.rc.SetWriteDeadline(time.Now()) }
