package admin

import (
	"context"
	"net/http"
)

const cancelHandoverPath = "/v1/switchover/cancel"

// handoverCanceller is a [Node] whose handovers can be called off while they wait.
type handoverCanceller interface {
	CancelSwitchover(ctx context.Context) error
}

func (a *api) cancelSwitchover(ctx context.Context, _ struct{}) (any, error) {
	node, ok := a.Node.(handoverCanceller)
	if !ok {
		return nil, &Error{Kind: KindRefused, Detail: "this instance cannot call a handover off"}
	}
	return a.respond(node.CancelSwitchover(ctx))
}

// CancelSwitchover calls off a switchover, a failback or a drain without force that still waits for a successor or for
// the job of a timer. The master works on, a drain is undone, and the call that has ordered the handover fails.
//
// The error has [KindNotMaster] on a slave, and [KindRefused] if no handover can be called off.
func (c *Client) CancelSwitchover(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, cancelHandoverPath, struct{}{})
}
