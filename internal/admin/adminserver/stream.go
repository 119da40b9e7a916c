package adminserver

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// jsonStream streams JSON objects to an HTTP client. It uses server-sent events if the client accepts them,
// and otherwise one object per line.
type jsonStream struct {
	body io.Writer
	rc   *http.ResponseController
	sse  bool
}

// timedWriter sets a deadline before each write, because a client that reads nothing for writeTimeout counts as gone.
type timedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (t timedWriter) Write(b []byte) (int, error) {
	_ = t.rc.SetWriteDeadline(time.Now().Add(writeTimeout))
	return t.w.Write(b)
}

func newJSONStream(w http.ResponseWriter, r *http.Request) *jsonStream {
	rc := http.NewResponseController(w)
	l := &jsonStream{body: timedWriter{w, rc}, rc: rc}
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

// write sends v as JSON, and reports whether that succeeded. With server-sent events, kind is the event type.
func (l *jsonStream) write(kind string, v any) bool {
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

func (l *jsonStream) flush() bool {
	_ = l.rc.SetWriteDeadline(time.Now().Add(writeTimeout))
	return l.rc.Flush() == nil
}

// events streams the events of the instance until the client hangs up or is too slow, or until the
// server stops.
func (a *api) events(w http.ResponseWriter, r *http.Request) (any, error) {
	ctx := r.Context()
	out := newJSONStream(w, r)
	if r.Method == http.MethodHead {
		return nil, nil
	}
	stream := a.Node.Subscribe(ctx)
	var last admin.Event
	for e := range stream {
		if !out.write(e.Type, e) || !out.flush() {
			return nil, nil
		}
		last = e
	}
	if ctx.Err() == nil {
		last.Time = admin.Time{Time: time.Now()}
		last.Type = admin.EventCut
		last.Peer = ""
		last.Detail = "the reader was too slow or the instance stops; events were lost"
		_ = out.write(last.Type, last) && out.flush()
	}
	return nil, nil
}
