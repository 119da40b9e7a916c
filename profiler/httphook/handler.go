package httphook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Header is the HTTP header that contains the id of a message. Some ids cannot be sent in a header
// unchanged, for example an id with a line end. They are escaped as in a URL, and sent in EscapedHeader.
const (
	Header        = "Message-Id"
	EscapedHeader = "Message-Id-Escaped"
)

// ID returns the message id in a request's Header or EscapedHeader, or "" if there is none.
func ID(r *http.Request) string {
	if id := r.Header.Get(Header); id != "" {
		return id
	}
	id, _ := url.PathUnescape(r.Header.Get(EscapedHeader)) // an invalid header is treated like a missing one
	return id
}

// setID adds the header with the message's id to a request, unless the request already has one.
func setID(r *http.Request, id string) {
	switch {
	case id == "" || ID(r) != "":
	case strings.Trim(id, " \t") != id || strings.ContainsFunc(id, func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }):
		r.Header.Set(EscapedHeader, url.PathEscape(id))
	default:
		r.Header.Set(Header, id)
	}
}

// Handler wraps next so that each request is reported as one run of step, which is usually a Workflow. The
// wrapped handler can get the message from the request's context with [profiler.From].
//
// The id function extracts the message id from a request; if it is nil, [ID] is used. See package profiler
// for the meaning of an empty id. If step was made with [profiler.Once], a duplicate message gets 409
// Conflict. If its [profiler.Fence] is refused, the request gets 503. If step is nil, Handler returns next. The
// handler is safe for concurrent use if next is.
func Handler(step *profiler.Step, id func(*http.Request) string, next http.Handler) http.Handler {
	if step == nil {
		return next
	}
	if id == nil {
		id = ID
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		ctx, span := step.Begin(r.Context(), id(r))
		defer span.End(&err)
		if dup := profiler.Duplicate(ctx); dup != nil {
			http.Error(w, dup.Error(), http.StatusConflict)
			return
		}
		if step.Fenced() && ctx.Err() != nil {
			err = context.Cause(ctx)
			http.Error(w, "the request was not processed; send it again", http.StatusServiceUnavailable)
			return
		}
		rec := &recorder{ResponseWriter: w}
		next.ServeHTTP(rec.dressed(), r.WithContext(ctx))
		err = rec.fault()
	})
}

// recorder is a ResponseWriter that records the status code and the first write error.
type recorder struct {
	http.ResponseWriter
	status int
	err    error
}

func (rec *recorder) WriteHeader(status int) {
	// A status below 200 is not final, except for 101 Switching Protocols.
	if rec.status == 0 && (status >= 200 || status == http.StatusSwitchingProtocols) {
		rec.status = status
	}
	rec.ResponseWriter.WriteHeader(status)
}

func (rec *recorder) Write(b []byte) (int, error) {
	n, err := rec.ResponseWriter.Write(b)
	return n, rec.wrote(err)
}

// FlushError is the method that http.ResponseController prefers for flushing.
func (rec *recorder) FlushError() error {
	return rec.wrote(http.NewResponseController(rec.ResponseWriter).Flush())
}

// Unwrap lets http.ResponseController find the other methods of the server's ResponseWriter.
func (rec *recorder) Unwrap() http.ResponseWriter { return rec.ResponseWriter }

func (rec *recorder) wrote(err error) error {
	rec.status, rec.err = cmp.Or(rec.status, http.StatusOK), cmp.Or(rec.err, err)
	return err
}

// unprocessed reports whether a status says that the request was not processed, and may come again with the same id.
func unprocessed(status int) bool {
	return status >= 400 || status == http.StatusTemporaryRedirect || status == http.StatusPermanentRedirect
}

func (rec *recorder) fault() error {
	switch {
	case unprocessed(rec.status):
		return fmt.Errorf("status %d %s", rec.status, http.StatusText(rec.status))
	case rec.err != nil && !errors.Is(rec.err, http.ErrBodyNotAllowed): // a 204 arrives, only without its body
		return fmt.Errorf("write response: %w", rec.err)
	}
	return nil
}

// These wrappers keep the optional interfaces of the server's ResponseWriter, such as http.Flusher, because
// handlers check for them. writer1 is for HTTP/1, writer2 for HTTP/2, and flusher for a writer that can only
// flush. A writer that cannot flush is wrapped in a plain recorder. http.ResponseController finds all other
// methods through Unwrap.
type (
	flusher struct{ *recorder }
	writer1 struct {
		flusher
		http.Hijacker
	}
	writer2 struct {
		flusher
		http.Pusher
	}
)

func (w flusher) Flush() { _ = w.FlushError() }

// CloseNotify exists because package gin calls this method for streams without checking whether the
// ResponseWriter has it.
func (w flusher) CloseNotify() <-chan bool {
	if n, ok := w.ResponseWriter.(interface{ CloseNotify() <-chan bool }); ok {
		return n.CloseNotify()
	}
	return nil
}

// ReadFrom implements io.ReaderFrom, so that the server can still use sendfile through this wrapper.
func (w writer1) ReadFrom(src io.Reader) (int64, error) {
	n, err := io.Copy(w.ResponseWriter, src)
	// A read error of src also counts as a failed write, because io.Copy does not distinguish the two.
	return n, w.wrote(err)
}

var _ io.ReaderFrom = writer1{}

func (rec *recorder) dressed() http.ResponseWriter {
	if _, ok := rec.ResponseWriter.(http.Flusher); !ok {
		return rec
	}
	f := flusher{rec}
	switch w := rec.ResponseWriter.(type) {
	case http.Hijacker:
		return writer1{f, w}
	case http.Pusher:
		return writer2{f, w}
	}
	return f
}
