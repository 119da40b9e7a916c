package httphook

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// Transport returns a RoundTripper that runs each request sent through base as the step, usually a Producer. A nil base
// means http.DefaultTransport. If step is nil, Transport returns base. The RoundTripper is safe for concurrent use if
// base is.
//
// A producer sends each time that it is called. To skip a request that has succeeded, send it inside
// [profiler.Effect], with the effect's key in a header.
//
// A request is a step, usually a producer, of the message in its context. A request outside of
// any workflow is reported under the id in its Message-Id header. The step ends when the response headers
// arrive; reading the body is not part of it. A transport error or a status of 307, 308, or 400 and more
// counts as Failed. Each redirect is a step of its own.
//
// Transport sets the header Message-Id to the id in the request's context, unless it is set already. If the server
// accepts each id only once, and one message needs several requests, set a different id for each.
//
// If the cluster refuses the producer, nothing is sent, and RoundTrip returns the reason. If the step was made with
// [profiler.Fence], a request that waits for its response headers is cancelled when this instance can no longer be sure
// that it is master.
func Transport(step *profiler.Step, base http.RoundTripper) http.RoundTripper {
	base = cmp.Or(base, http.DefaultTransport)
	if step == nil {
		return base
	}
	return &transport{step, base}
}

type transport struct {
	step *profiler.Step
	base http.RoundTripper
}

// RoundTrip sends the request as a run of the step, unless that step is refused.
func (t *transport) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	sent := false
	outer := delivery.WithoutProducerCheck(r.Context())
	refused := t.step.Do(outer, cmp.Or(profiler.ID(r.Context()), ID(r)), func(ctx context.Context) error {
		sent = true
		resp, err = t.send(ctx, r.Clone(r.Context())) //nolint:bodyclose // the caller of RoundTrip closes the body
		if err == nil && isUnprocessed(resp.StatusCode) {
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

// send sends a request through the base RoundTripper. It changes the request, so r has to be a copy.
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

	if r.Header == nil {
		r.Header = http.Header{}
	}
	setID(r, profiler.ID(ctx))

	resp, err := t.base.RoundTrip(r.WithContext(own))
	if err != nil {
		free()
		return nil, err
	}

	if t.step.Fenced() {
		resp.Body = wrapBody(resp.Body, free)
	}
	return resp, nil
}

// wrapBody wraps a response body so that closing it also calls free. The wrapper stays writable if the body is, as
// after 101 Switching Protocols.
func wrapBody(b io.ReadCloser, free func()) io.ReadCloser {
	wrapped := body{b, free}
	if w, ok := b.(io.Writer); ok {
		return struct {
			body
			io.Writer
		}{wrapped, w}
	}
	return wrapped
}

// body is the body of a response, which calls free when it is closed.
type body struct {
	io.ReadCloser
	free func()
}

func (b body) Close() error {
	defer b.free()
	return b.ReadCloser.Close()
}
