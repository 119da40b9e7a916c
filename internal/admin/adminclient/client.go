package adminclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// Timeouts of a Client. A call fails if the instance does not respond at all for answerTimeout. readTime is
// the default timeout of GET requests. It is long, because a search may scan a large cache.
const (
	answerTimeout = 5 * time.Second
	readTime      = time.Minute
)

// maxAnswer is the maximum number of bytes that a Client reads of one answer.
const maxAnswer = 16 << 20

// Client calls the API of one instance. It keeps no connection open between calls, so it need not be closed.
// If ctx has no deadline, an operation such as a switchover may take as long as the instance needs. But if
// the instance answers nothing at all for 5 s, the call fails with an [admin.Error] of KindNotReached. A Client is
// safe for concurrent use.
//
// If the instance is too old for this build, each call but Status fails with an error that names both versions.
type Client struct {
	path     string
	http     *http.Client
	greeting *stream.Greeting
	patience time.Duration // how long the instance may answer nothing at all while it carries out an operation
}

// New returns a client for the socket at path. It does not connect yet.
func New(path string) *Client {
	greeting := &stream.Greeting{OfCommandLine: true}
	return &Client{path: path, patience: answerTimeout, greeting: greeting, http: &http.Client{
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", path)
			},
			DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Path returns the path of the socket.
func (c *Client) Path() string { return c.path }

// name returns the name of the instance, which is also the name of its socket.
func (c *Client) name() string { return strings.TrimSuffix(filepath.Base(c.path), socketSuffix) }

// Status returns the status of the instance, and what it knows about the other instances.
func (c *Client) Status(ctx context.Context) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodGet, "/v1/status", nil)
}

// Switchover transfers mastership to the named instance, or to the best successor if the name is empty. It returns the
// new master's name when the service has worked there for five seconds. timeout limits only the change of master, and
// zero selects the instance's default.
//
// If the service fails on the successor, the error has [admin.KindRefused]. After ten minutes, or shortly before the
// deadline of ctx, it has [admin.KindTimeout].
func (c *Client) Switchover(ctx context.Context, to string, timeout time.Duration) (master string, err error) {
	return c.switchover(ctx, withServiceWait(ctx, "/v1/switchover"), to, timeout)
}

// HandOver is like Switchover, but returns as soon as there is a new master, whether or not the service works there.
func (c *Client) HandOver(ctx context.Context, to string, timeout time.Duration) (master string, err error) {
	return c.switchover(ctx, "/v1/switchover?serviceWaitMs=0", to, timeout)
}

func (c *Client) switchover(ctx context.Context, path, to string, timeout time.Duration) (master string, err error) {
	body := admin.SwitchoverBody{To: &to, TimeoutMs: timeoutMs(timeout)}
	if to == "" {
		body.To = nil
	}
	answer, err := call[admin.SwitchoverAnswer](ctx, c, http.MethodPost, path, body)
	return answer.Master, err
}

// timeoutMs converts timeout to milliseconds. A positive timeout becomes at least 1, because 0 would select
// the server's default.
func timeoutMs(timeout time.Duration) int64 {
	if timeout <= 0 {
		return 0
	}
	return max(1, timeout.Milliseconds())
}

// Resume lets the instance become master again after Drain.
func (c *Client) Resume(ctx context.Context) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/resume", struct{}{})
}

// Promote makes the instance claim mastership. With force it does so even without the votes of a
// majority.
func (c *Client) Promote(ctx context.Context, force bool) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/promote", admin.PromoteBody{Force: force})
}

// Maintenance suspends takeovers in the whole cluster for the given duration. Zero ends the suspension.
func (c *Client) Maintenance(ctx context.Context, d time.Duration) (admin.Status, error) {
	body := admin.MaintenanceBody{}
	if d > 0 {
		body = admin.MaintenanceBody{On: true, For: d.String()}
	}
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/maintenance", body)
}

// Forget removes the named instance from the voters if its heartbeats have stopped. If several instances have
// that name, this applies to each. Call it only for an instance that will not return.
func (c *Client) Forget(ctx context.Context, name string) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/forget", admin.ForgetBody{Name: name})
}

// Wait blocks until the instance becomes master, and returns the environment variables for the new term. It
// is for warm standby, where the instance starts its command early and the command calls Wait.
//
// Wait has no timeout of its own, even if the instance hangs. If the instance dies, a helper process kills
// the command.
func (c *Client) Wait(ctx context.Context) (env map[string]string, err error) {
	patient := *c
	patient.patience = math.MaxInt64
	ctx, cancel := context.WithDeadline(ctx, time.Now().AddDate(100, 0, 0))
	defer cancel()
	return call[map[string]string](ctx, &patient, http.MethodGet, "/v1/wait", nil)
}

// Events streams the events of the instance. The first event contains the current state. When ctx ends, the
// sequence ends without an error. When the instance stops or the reader is too slow, it ends with an error.
func (c *Client) Events(ctx context.Context) iter.Seq2[admin.Event, error] {
	return readLines[admin.Event](ctx, c, "/v1/events", "events")
}

// call sends one request and decodes its answer.
func call[T any](ctx context.Context, c *Client, method, path string, body any) (answer T, err error) {
	// Only GET requests get a default timeout. Operations such as a switchover may take arbitrarily long.
	if _, ok := ctx.Deadline(); !ok && method == http.MethodGet {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, readTime)
		defer cancel()
	}
	err = c.do(ctx, method, path, body, func(r io.Reader) error {
		b, err := io.ReadAll(io.LimitReader(r, maxAnswer))
		if err != nil {
			return c.noResponseError(err)
		}
		if err := json.Unmarshal(b, &answer); err != nil {
			return fmt.Errorf("cannot decode the response to %s: %w", path, err)
		}
		return nil
	})
	return answer, err
}

// do sends one request and passes the response body to the read callback. A []byte body is sent as it is, and
// any other body as JSON. If the status is not 200, do returns the error from the response.
func (c *Client) do(ctx context.Context, method, path string, body any, read func(io.Reader) error) error {
	kind := "application/octet-stream"
	b, raw := body.([]byte)
	if !raw && body != nil {
		kind = "application/json"
		var err error
		if b, err = json.Marshal(body); err != nil {
			return fmt.Errorf("cannot build the request: %w", err)
		}
	}

	req, err := http.NewRequestWithContext(ctx, method, "http://instance"+path, bytes.NewReader(b))
	if err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}
	req.Header.Set("Content-Type", kind)
	return c.Send(req, read)
}

// Send sends a request that the caller has built, and passes the body of the response to read. If the status is not
// 200, it returns the error from the response.
func (c *Client) Send(req *http.Request, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(req.Context())
	defer cancel(nil)

	waiting, answered := context.WithCancel(ctx)
	go c.watch(waiting, cancel)
	resp, err := sendAnnounced(c.greeting, c.http, req.WithContext(ctx))
	answered()
	if refusal := versionRefusal(err); refusal != nil {
		return refusal
	}
	if err != nil {
		return c.noResponseError(err) // if watch has cancelled the request, err wraps errSilent
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return read(resp.Body)
	}
	var p admin.Problem
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&p); err != nil || p.Detail == "" {
		return &admin.Error{
			Kind:   admin.KindInternal,
			Detail: fmt.Sprintf("the instance answered %s to %s", resp.Status, req.URL.RequestURI()),
			Err:    err,
		}
	}
	e := errorOf(p, resp.Header)
	if p.Taken != nil {
		e.Taken = *p.Taken
	}
	return e
}

// errSilent is the error of a call that was cancelled because the instance answered nothing at all.
var errSilent = errors.New("no sign of life")

// watch sends probes to the instance until ctx ends. If the instance does not answer one, watch cancels the
// request that is waiting.
func (c *Client) watch(ctx context.Context, cancel context.CancelCauseFunc) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(c.patience / 5):
			if !c.isResponsive(ctx) {
				cancel(errSilent)
			}
		}
	}
}

// isResponsive sends a health probe to the instance, and returns false if the probe times out.
func (c *Client) isResponsive(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.patience/5*4)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodHead, "http://instance/healthz", nil) // cannot fail, because the address is a constant
	resp, err := c.http.Do(req)
	if err == nil {
		resp.Body.Close()
	}
	return !errors.Is(err, context.DeadlineExceeded) // after any other error, such as a refused connection, the waiting request fails by itself
}

// noResponseError wraps the error of a request that got no response. The result has KindNotReached, unless
// the caller cancelled the request.
func (c *Client) noResponseError(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("given up: %w", err)
	case errors.Is(err, errSilent), errors.Is(err, context.DeadlineExceeded):
		return &admin.Error{Kind: admin.KindNotReached,
			Detail: fmt.Sprintf("no answer in time from %s on %s", c.name(), c.path),
			Mend: "check whether its process is stopped (kill -CONT lets it continue), or the machine " +
				"overloaded; the request may still be carried out", Err: err}
	}
	return &admin.Error{
		Kind:   admin.KindNotReached,
		Detail: fmt.Sprintf("no instance answers on %s: %v", c.path, admin.Cause(err)),
		Err:    err,
	}
}

// History returns the terms of all masters.
func (c *Client) History(ctx context.Context) (admin.History, error) {
	return call[admin.History](ctx, c, http.MethodGet, "/v1/history", nil)
}

// Profile returns the figures of the workflows and steps from a time on. With the zero time, the instance chooses.
func (c *Client) Profile(ctx context.Context, since time.Time) (admin.Profile, error) {
	path := "/v1/profile"
	if !since.IsZero() {
		path = withQuery(path, "since", since.Format(time.RFC3339))
	}
	return call[admin.Profile](ctx, c, http.MethodGet, path, nil)
}
