package adminclient

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// StartRun stores a run unless it exists, and returns once it is committed. It fails if the run has another input.
func (c *Client) StartRun(ctx context.Context, r flowapi.Run) error {
	return c.postToEngine(ctx, admin.FlowStart, r)
}

// SendSignal stores a signal, and returns once it is committed.
func (c *Client) SendSignal(ctx context.Context, s flowapi.Signal) error {
	return c.postToEngine(ctx, admin.FlowSend, s)
}

func (c *Client) postToEngine(ctx context.Context, path string, body any) error {
	text, err := flowline.Encode(body)
	if err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}

	url := fmt.Sprintf("http://instance%s?timeoutMs=%d", path, commitTimeout.Milliseconds())
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("cannot build the request: %w", err)
	}
	req.Header.Set(flowapi.CompareHeader, flowapi.CompareInput)
	return c.send(req, func(io.Reader) error { return nil })
}
