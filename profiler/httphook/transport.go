package httphook

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Transport returns a RoundTripper that reports each request sent through base as the step, usually a
// Producer. A nil base means http.DefaultTransport. If a profiler.Fencer refuses the step, the request is
// not sent, and RoundTrip returns the Fencer's error. If step is nil, Transport returns base. The
// RoundTripper is safe for concurrent use if base is.
func Transport(step *profiler.Step, base http.RoundTripper) http.RoundTripper {
	if base = cmp.Or(base, http.DefaultTransport); step == nil {
		return base
	}
	return &transport{step, base}
}

type transport struct {
	step *profiler.Step
	base http.RoundTripper
}

func (t *transport) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	sent := false
	refused := t.step.Do(r.Context(), cmp.Or(profiler.ID(r.Context()), ID(r)), func(ctx context.Context) error {
		sent = true
		resp, err = t.send(ctx, r) //nolint:bodyclose // the caller of RoundTrip closes the body
		if err == nil && unprocessed(resp.StatusCode) {
			return fmt.Errorf("status %s", resp.Status)
		}
		return err
	})
	if !sent {
		if r.Body != nil { // a RoundTripper has to close the request's body even if it sends nothing
			r.Body.Close()
		}
		return nil, fmt.Errorf("send request: %w", refused)
	}
	return resp, err
}

// send sends a copy of the request through the base RoundTripper, because a RoundTripper must not change
// the original.
func (t *transport) send(ctx context.Context, r *http.Request) (*http.Response, error) {
	// The request cannot use the step's context, ctx, which ends before the caller reads the response body.
	own := r.Context()
	free := func() {}
	if t.step.Fenced() {
		var cancel context.CancelCauseFunc
		own, cancel = context.WithCancelCause(own)
		free = func() { cancel(nil) }
		// If the permission expires before the response headers arrive, cancel the request.
		stop := context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })
		defer stop()
	}
	r2 := r.Clone(own)
	if r2.Header == nil {
		r2.Header = http.Header{}
	}
	setID(r2, profiler.ID(ctx))
	resp, err := t.base.RoundTrip(r2)
	if err != nil {
		free()
		return nil, err
	}
	if t.step.Fenced() {
		resp.Body = withCloseFunc(resp.Body, free)
	}
	return resp, nil
}

// withCloseFunc wraps a response body so that closing it also calls free. The wrapper stays writable if the
// body is, as after 101 Switching Protocols.
func withCloseFunc(b io.ReadCloser, free func()) io.ReadCloser {
	if w, ok := b.(io.Writer); ok {
		return struct {
			body
			io.Writer
		}{body{b, free}, w}
	}
	return body{b, free}
}

type body struct {
	io.ReadCloser
	free func()
}

func (b body) Close() error {
	defer b.free()
	return b.ReadCloser.Close()
}
