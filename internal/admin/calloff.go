package admin

import (
	"context"
	"net/http"
)

// CancelSwitchover calls off a switchover, a failback or a drain without force that still waits for a successor or for
// the job of a timer. The master works on, a drain is undone, and the call that has ordered the handover fails.
//
// The error has [KindNotMaster] on a slave, and [KindRefused] if no handover can be called off.
func (c *Client) CancelSwitchover(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, CancelHandoverPath, struct{}{})
}
