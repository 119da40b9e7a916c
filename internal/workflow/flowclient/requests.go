package flowclient

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// StartRun stores a run unless it exists, and returns once it is committed. It fails if the run has another input.
func StartRun(ctx context.Context, c *adminclient.Client, r flowapi.Run) error {
	return postToEngine(ctx, c, admin.FlowStart, r)
}

// SendSignal stores a signal, and returns once it is committed.
func SendSignal(ctx context.Context, c *adminclient.Client, s flowapi.Signal) error {
	return postToEngine(ctx, c, admin.FlowSend, s)
}

func postToEngine(ctx context.Context, c *adminclient.Client, path string, body any) error {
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
	return c.Send(req, func(io.Reader) error { return nil })
}
