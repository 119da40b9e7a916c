package admin

import (
	"context"
	"net/http"
)

// Acknowledge clears the problems and advice of the instance that report a past event. The help of
// `interlok-ha acknowledge` lists them.
func (c *Client) Acknowledge(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, "/v1/acknowledge", struct{}{})
}

// AcknowledgeMessages clears what the master reports about the messages with these ids, and nothing else. If one of the
// messages is unknown, it clears nothing, and the error has [KindUnknown].
func (c *Client) AcknowledgeMessages(ctx context.Context, ids ...string) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, AcknowledgeMessagesPath, AcknowledgeBody{ids})
}
