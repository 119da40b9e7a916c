package httphook

import (
	"errors"
	"log/slog"
	"maps"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// refusal is a response that the middleware itself sends in place of the handler's.
type refusal struct {
	status int
	text   string
}

var (
	inProgress    = &refusal{http.StatusConflict, "a request with this idempotency key is in progress"}
	unknownCaller = &refusal{http.StatusUnauthorized, "the caller is not known"}
)

// refusalOf returns the middleware's own response for a result of Deliver, or nil if the client gets the present or the
// stored response of the handler. handled says whether the handler was called.
func (m *middleware) refusalOf(err error, outcome delivery.Outcome, handled bool) *refusal {
	_, busy := errors.AsType[*profiler.DuplicateError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, delivery.ErrUnrecorded):
		return m.unavailable(err)
	case errors.Is(err, delivery.ErrDiffers):
		return &refusal{http.StatusUnprocessableEntity, "the idempotency key was used for a different request; " +
			"if only the encoding differs, the service has to set httphook.Options.Fingerprint"}
	case errors.Is(err, delivery.ErrCancelled):
		return &refusal{http.StatusUnprocessableEntity, "an operator has cancelled the request with this key"}
	case busy:
		return inProgress
	case outcome.Replayed && outcome.SetAside && len(outcome.Stored.Head) == 0:
		return &refusal{http.StatusServiceUnavailable, "the request waits for an operator; send it again later"}
	case outcome.Replayed && len(outcome.Stored.Head) == 0:
		return &refusal{http.StatusUnprocessableEntity, "the request with this idempotency key has failed for good"}
	case outcome.Replayed, handled:
		return nil
	}
	return m.unavailable(err)
}

// unavailable logs why a request has to be sent again, and returns its answer.
func (m *middleware) unavailable(err error) *refusal {
	slog.Warn("httphook: a request is answered with 503", "workflow", m.step.Name(), "error", err)
	if errors.Is(err, delivery.ErrUndoOwed) {
		return &refusal{http.StatusServiceUnavailable, "the request is not yet fully undone; send it again"}
	}
	return &refusal{http.StatusServiceUnavailable, "the request could not be recorded; send it again"}
}

// replaceResponse discards the handler's response, and writes the refusal f instead. outer has the headers that outer
// middleware had set, which stay.
func (m *middleware) replaceResponse(rec *recorder, outer http.Header, req *request, f *refusal) {
	// If the handler has written directly to Gin's writer, the response cannot be replaced, so the connection is
	// aborted.
	if rec.gin != nil && rec.gin.Written() {
		rec.abort()
	}

	rec.discard()
	clear(rec.Header())
	maps.Copy(rec.Header(), outer)
	if f.status != http.StatusUnprocessableEntity {
		rec.Header().Set("Retry-After", "1")
	}

	m.writeError(rec, req.copyWith(req.original.Context()), f)
	rec.refused = true
}

// writeError writes an answer of the middleware itself.
func (o Options) writeError(w http.ResponseWriter, r *http.Request, f *refusal) {
	if o.Error == nil {
		http.Error(w, f.text, f.status)
		return
	}

	own := &errorWriter{ResponseWriter: w, status: f.status}
	o.Error(own, r, f.status, f.text)
	own.WriteHeader(f.status)
}

// errorWriter keeps an Options.Error that writes no status from answering 200.
type errorWriter struct {
	http.ResponseWriter
	status int
	begun  bool
}

func (w *errorWriter) WriteHeader(status int) {
	if !w.begun {
		w.begun = true
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *errorWriter) Write(b []byte) (int, error) {
	w.WriteHeader(w.status)
	return w.ResponseWriter.Write(b)
}
