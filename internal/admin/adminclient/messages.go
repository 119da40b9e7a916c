package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Messages returns the q.Limit messages that match q and were changed last. If the limit is 0, the instance chooses it.
func (c *Client) Messages(ctx context.Context, q admin.MessageQuery) (admin.MessagePage, error) {
	all := []admin.Message{}
	p, err := c.WalkMessages(ctx, q, func(m admin.Message) { all = append(all, m) })
	p.Messages = all
	return p, err
}

// WalkMessages is like [Client.Messages], but passes the messages to visit, and keeps none. visit must not block,
// because the instance disconnects a slow reader.
func (c *Client) WalkMessages(
	ctx context.Context, q admin.MessageQuery, visit func(admin.Message),
) (p admin.MessagePage, err error) {
	first := messageQueryPath(q, admin.MessagesPath, "limit", min(q.Limit, admin.MaxMessages))
	err = c.readMessages(ctx, first, func(d *json.Decoder) error { return d.Decode(&p) })
	if err != nil {
		return p, err
	}

	page := p.Messages
	p.Messages = []admin.Message{}
	if len(page) >= min(p.Matches, q.Limit) {
		for _, m := range page {
			visit(m)
		}
		return p, nil
	}

	// One page is too short for the limit, so fetch the messages as a stream.
	n, err := c.streamMessages(ctx, messageQueryPath(q, admin.MessagesAll, "newest", q.Limit), visit)
	if p.Matches <= q.Limit { // the stream is newer than the first page, and has all matches
		p.Matches = n
	}
	return p, err
}

// messageQueryPath returns the path of a route with the filters of q, and with further parameters as for withQuery.
func messageQueryPath(q admin.MessageQuery, route string, more ...any) string {
	return withQuery(route, append(more, "state", q.State, "workflow", q.Workflow, "search", q.Search,
		"olderMs", q.OlderMs, "newerMs", q.NewerMs, "phase", q.Phase, "deep", q.Deep, "orderKey", q.OrderKey,
		"label", q.Label, "slowerThanUs", q.SlowerThanUs, "step", q.Step, "failedStep", q.FailedStep,
		"failedAttempt", q.FailedAttempt, "anyEnding", q.AnyEnding, "fromMs", q.FromMs, "toMs", q.ToMs)...)
}

// streamMessages reads a stream of messages, and returns their number. It times out only when no message has arrived
// for readTime.
func (c *Client) streamMessages(ctx context.Context, path string, visit func(admin.Message)) (n int, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(readTime, func() { cancel(context.DeadlineExceeded) })
	defer idle.Stop()

	err := c.do(ctx, http.MethodGet, path, nil, func(r io.Reader) error {
		for in := json.NewDecoder(r); ; n++ {
			var m admin.Message
			if err := in.Decode(&m); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return c.noResponseError(err)
			}
			visit(m)
			idle.Reset(readTime)
		}
	})
	return n, err
}

// Message returns all that is known of a message; see [adminserver.Messages].
func (c *Client) Message(ctx context.Context, of admin.MessageRef, brief bool) (m admin.MessageDetail, err error) {
	id, encoding := admin.EncodeKey(of.ID)
	path := withQuery(admin.MessagesShow, "id", id, "idEncoding", encoding, "workflow", of.Workflow, "brief", brief)
	err = c.readMessages(ctx, path, func(d *json.Decoder) error { return d.Decode(&m) })
	return m, err
}

// RetryMessage resumes a run that has failed, was given up or was cancelled. If of.Now is set and the run is still
// running, its failed steps are tried again at once. A slave forwards this to the master. A zero timeout selects the
// instance's default.
func (c *Client) RetryMessage(ctx context.Context, of admin.MessageRef, timeout time.Duration) (admin.Message, error) {
	return c.changeMessage(ctx, admin.MessagesRetry, of, timeout)
}

// CancelMessage ends a message that is in flight. A slave forwards this to the master.
func (c *Client) CancelMessage(ctx context.Context, of admin.MessageRef, timeout time.Duration) (admin.Message, error) {
	return c.changeMessage(ctx, admin.MessagesCancel, of, timeout)
}

func (c *Client) changeMessage(
	ctx context.Context, path string, of admin.MessageRef, d time.Duration,
) (admin.Message, error) {
	body := admin.MessageBody{
		Workflow:  of.Workflow,
		TimeoutMs: timeoutMs(d),
		Once:      of.Once,
		Corrected: of.Corrected,
		Now:       of.Now,
		More:      of.More,
	}
	body.ID, body.IDEncoding = admin.EncodeKey(of.ID)
	return call[admin.Message](ctx, c, http.MethodPost, path, body)
}

// readMessages sends a GET request. It does not limit the response to maxAnswer, because the journal of a run can be
// longer.
func (c *Client) readMessages(ctx context.Context, path string, read func(*json.Decoder) error) error {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	return c.do(ctx, http.MethodGet, path, nil, func(r io.Reader) error {
		if err := read(json.NewDecoder(r)); err != nil {
			return c.noResponseError(err)
		}
		return nil
	})
}

// Workflows returns each workflow with the numbers of its runs, and its next due time. With reuse the numbers may be
// from an earlier count, which is much faster if there are many runs.
func (c *Client) Workflows(ctx context.Context, reuse bool) (l admin.WorkflowList, err error) {
	path := admin.MessagesWorkflows + "?reuse=" + strconv.FormatBool(reuse)
	err = c.readMessages(ctx, path, func(d *json.Decoder) error { return d.Decode(&l) })
	return l, err
}
