package adminclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// FlowClient calls the workflow engine of an instance over the instance's Unix socket. Package flow uses it. Unlike a
// [Client] it keeps connections open, because each step needs two requests.
type FlowClient struct {
	path     string
	http     http.Client
	greeting stream.Greeting
}

// Flow returns a FlowClient for the command line. Unlike that of a library, it accepts the same instances as c.
func (c *Client) Flow() *FlowClient {
	engine := NewFlowClient(c.path)
	engine.greeting.OfCommandLine = true
	return engine
}

// NewFlowClient returns a library's client for the socket at path. It does not connect yet.
func NewFlowClient(path string) *FlowClient {
	return &FlowClient{path: path, http: http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", path)
		},
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     admin.IdleTimeout / 2,
	}}}
}

// CloseIdleConnections closes the connections that no call uses.
func (c *FlowClient) CloseIdleConnections() { c.http.CloseIdleConnections() }

// Start stores a run unless it exists, and returns once it is committed.
func (c *FlowClient) Start(ctx context.Context, r flowapi.Run) error {
	return c.post(ctx, admin.FlowStart+"?timeoutMs=30000", r, func(d *json.Decoder) error { return d.Decode(&r) })
}

// Send stores a signal, and returns once it is committed.
func (c *FlowClient) Send(ctx context.Context, s flowapi.Signal) error {
	return c.post(ctx, admin.FlowSend+"?timeoutMs=30000", s, func(d *json.Decoder) error { return d.Decode(&s) })
}

// Wait returns the state of a run once it has ended, or after some seconds.
func (c *FlowClient) Wait(ctx context.Context, r flowapi.Run) (o flowapi.Outcome, err error) {
	err = c.post(ctx, admin.FlowWait, r, func(d *json.Decoder) error { return d.Decode(&o) })
	return o, err
}

// State returns a run with its completed steps.
func (c *FlowClient) State(ctx context.Context, r flowapi.Run) (s flowapi.RunState, err error) {
	err = c.post(ctx, admin.FlowState, r, func(d *json.Decoder) error { return d.Decode(&s) })
	return s, err
}

// List returns the runs that match q.
func (c *FlowClient) List(ctx context.Context, q flowapi.RunQuery) (l flowapi.RunList, err error) {
	err = c.post(ctx, admin.FlowList+"?timeoutMs=30000", q, func(d *json.Decoder) error { return d.Decode(&l) })
	return l, err
}

// CancelOnce cancels a run, and returns once that is committed. It can be repeated.
func (c *FlowClient) CancelOnce(ctx context.Context, r flowapi.Run) (a flowapi.Cancellation, err error) {
	err = c.post(ctx, admin.FlowCancel+"?timeoutMs=30000", r, func(d *json.Decoder) error { return d.Decode(&a) })
	return a, err
}

// Report records the progress of an attempt. It repeats the request until the instance answers or ctx ends.
func (c *FlowClient) Report(ctx context.Context, r flowapi.Report) (a flowapi.Answer, err error) {
	for {
		err = c.post(ctx, admin.FlowReport, r, func(d *json.Decoder) error { return d.Decode(&a) })
		if admin.KindOf(err) != admin.KindNotReached || !retryPause(ctx) {
			return a, err
		}
	}
}

// Work calls send for each task, until ctx or the term ends.
func (c *FlowClient) Work(ctx context.Context, w flowapi.Work, send func(flowapi.Task) error) error {
	return c.post(ctx, admin.FlowWork, w, func(d *json.Decoder) error {
		for {
			var t flowapi.Task
			if err := d.Decode(&t); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			if err := send(t); err != nil {
				return err
			}
		}
	})
}

// retryPause waits before a request is repeated. It returns false if ctx ends first.
func retryPause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(50 * time.Millisecond):
		return true
	}
}

// post sends a request, and passes the body of the response to read. It repeats the request while the instance is busy.
func (c *FlowClient) post(ctx context.Context, path string, body any, read func(*json.Decoder) error) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // escapes would count towards the size limits
	if err := enc.Encode(body); err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}

	for {
		err := c.postOnce(ctx, path, flowHeader(body), b.Bytes(), read)
		if admin.KindOf(err) != admin.KindBusy || !retryPause(ctx) {
			return err
		}
	}
}

// flowHeader returns the header of the request with this body.
func flowHeader(body any) http.Header {
	header := http.Header{}
	header.Set("User-Agent", admin.FlowUserAgent)

	if run, ok := body.(flowapi.Run); ok && run.Compare {
		header.Set(flowapi.CompareHeader, flowapi.CompareInput)
	}
	if work, ok := body.(flowapi.Work); ok {
		header.Set(flowapi.TasksHeader, flowapi.TaskGivenUp)
		if positions := work.OrderedPositions(); positions != "" {
			header.Set(flowapi.OrderedHeader, positions)
		}
	}
	return header
}

func (c *FlowClient) postOnce(
	ctx context.Context, path string, header http.Header, body []byte, read func(*json.Decoder) error,
) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://instance"+path, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}
	req.Header = header

	resp, err := sendAnnounced(&c.greeting, &c.http, req)
	if refusal := versionRefusal(err); refusal != nil {
		return refusal
	}
	if err != nil {
		return c.notReached(err)
	}
	defer resp.Body.Close()

	dec := json.NewDecoder(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return flowError(resp, dec)
	}
	if err := read(dec); err != nil {
		return c.notReached(err)
	}

	_, _ = io.Copy(io.Discard, resp.Body) // lets the connection serve the next request
	return nil
}

func (c *FlowClient) notReached(err error) error {
	return &admin.Error{
		Kind:   admin.KindNotReached,
		Detail: fmt.Sprintf("no answer on %s: %v", c.path, admin.Cause(err)),
		Err:    err,
	}
}

// flowError decodes the error in the body of a response.
func flowError(resp *http.Response, body *json.Decoder) error {
	p := admin.Problem{Kind: admin.KindInternal, Detail: "the instance answered " + resp.Status}
	_ = body.Decode(&p) // without a body, the error reports only the status
	return errorOf(p, resp.Header)
}
