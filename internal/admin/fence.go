package admin

import (
	"context"
	"net/http"
)

// ConfirmFence declares that the machine of the named earlier master is off. Only a master that waits for its
// fence accepts this.
func (c *Client) ConfirmFence(ctx context.Context, name string) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, "/v1/fence/confirm", ConfirmBody{name})
}
