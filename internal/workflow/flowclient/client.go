// Package flowclient calls the engine of workflows in an instance. A library uses a [Client], and the command line
// sends single requests with [StartRun] and [SendSignal].
package flowclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

const (
	// commitTimeout limits the calls that wait for an election and a commit, or read all runs.
	commitTimeout = 30 * time.Second
	// lookTimeout limits the calls of Wait and State. If the instance has too many waits, it lets them take turns.
	lookTimeout = 5 * time.Second
	// retryPause is the time before a call is repeated.
	retryPause = 50 * time.Millisecond
)

// Client calls the workflow engine of an instance over the instance's Unix socket. Package flow uses it. All its
// calls share one stream, which it opens when it needs it. It is safe for concurrent use.
type Client struct {
	path string
	// current holds the latest stream, or nil. It also serves as a lock: a goroutine receives the value, checks or
	// replaces the stream, and sends it back.
	current chan *flowStream
}

// New returns a library's client for the socket at path. It does not connect yet.
func New(path string) *Client {
	c := &Client{path: path, current: make(chan *flowStream, 1)}
	c.current <- nil
	return c
}

// CloseIdleConnections closes the stream unless a call uses it, or is opening it.
func (c *Client) CloseIdleConnections() {
	select {
	case s := <-c.current:
		if s != nil {
			s.closeIfIdle()
		}
		c.current <- s
	default:
	}
}

// Start stores a run unless it exists, and returns once it is committed. It always compares the input.
func (c *Client) Start(ctx context.Context, r flowapi.Run) error {
	r.Form = cmp.Or(r.Form, flowapi.FormGiven)
	return c.call(ctx, flowCall{op: flowline.Start, timeout: commitTimeout}, &r, nil)
}

// Send stores a signal, and returns once it is committed.
func (c *Client) Send(ctx context.Context, s flowapi.Signal) error {
	return c.call(ctx, flowCall{op: flowline.Send, timeout: commitTimeout}, &s, nil)
}

// Wait returns the state of a run once it has ended, or after some seconds.
func (c *Client) Wait(ctx context.Context, r flowapi.Run) (o flowapi.Outcome, err error) {
	err = c.call(ctx, flowCall{op: flowline.Wait, timeout: lookTimeout}, &r, &o)
	return o, err
}

// State returns a run with its completed steps.
func (c *Client) State(ctx context.Context, r flowapi.Run) (s flowapi.RunState, err error) {
	err = c.call(ctx, flowCall{op: flowline.State, timeout: lookTimeout}, &r, &s)
	return s, err
}

// List returns the runs that match q.
func (c *Client) List(ctx context.Context, q flowapi.RunQuery) (l flowapi.RunList, err error) {
	err = c.call(ctx, flowCall{op: flowline.List, timeout: commitTimeout}, &q, &l)
	return l, err
}

// CancelOnce cancels a run, and returns once that is committed. It can be repeated.
func (c *Client) CancelOnce(ctx context.Context, r flowapi.Run) (a flowapi.Cancellation, err error) {
	err = c.call(ctx, flowCall{op: flowline.Cancel, timeout: commitTimeout}, &r, &a)
	return a, err
}

// Report records the progress of an attempt. It repeats the call until the instance answers or ctx ends.
func (c *Client) Report(ctx context.Context, r flowapi.Report) (a flowapi.Answer, err error) {
	for {
		err = c.call(ctx, flowCall{op: flowline.Report}, &r, &a)
		if admin.KindOf(err) != admin.KindNotReached || !timing.Sleep(ctx, retryPause) {
			return a, err
		}
	}
}

// Work calls send for each task, until ctx or the term ends. It always requests the tasks for runs that are given up.
func (c *Client) Work(ctx context.Context, w flowapi.Work, send func(flowapi.Task) error) error {
	onTask := func(text []byte) error {
		var t flowapi.Task
		if err := flowline.DecodeAnswer(text, &t); err != nil {
			return fmt.Errorf("cannot decode a task: %w", err)
		}
		return send(t)
	}
	return c.call(ctx, flowCall{op: flowline.Work, onTask: onTask}, &w, nil)
}

// call sends a call with a body, and decodes its answer unless that argument is nil.
func (c *Client) call(ctx context.Context, call flowCall, body, answer any) (err error) {
	if call.body, err = flowline.Encode(body); err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}

	text, err := c.exchange(ctx, call)
	for admin.KindOf(err) == admin.KindBusy && timing.Sleep(ctx, retryPause) {
		text, err = c.exchange(ctx, call)
	}
	if err != nil || answer == nil {
		return err
	}

	if err := flowline.DecodeAnswer(text, answer); err != nil {
		return fmt.Errorf("cannot decode the answer to %s: %w", call.op, err)
	}
	return nil
}

// exchange returns the answer to a call. The instance may have closed an idle stream just as the call was sent. So a
// call that has received nothing before its stream ended is sent once more.
func (c *Client) exchange(ctx context.Context, call flowCall) (answer []byte, err error) {
	for range 2 {
		var s *flowStream
		if s, err = c.stream(ctx); err != nil {
			return nil, err
		}
		if answer, err = s.exchange(ctx, call); !errors.Is(err, errUnanswered) {
			break
		}
	}
	return answer, err
}

// stream returns the stream, and opens a new one if there is none, or the last one has ended.
func (c *Client) stream(ctx context.Context) (s *flowStream, err error) {
	select {
	case s = <-c.current:
	case <-ctx.Done():
		return nil, adminclient.NoAnswer(c.path, ctx.Err())
	}

	if s == nil || s.hasEnded() {
		s, err = openFlowStream(ctx, c.path)
	}
	c.current <- s
	return s, err
}
