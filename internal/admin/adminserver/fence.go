package adminserver

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// FenceConfirmer is an [Instance] to which an operator can confirm that the machine of an earlier master is off. The
// master then starts its work without fencing that machine.
type FenceConfirmer interface {
	ConfirmFence(ctx context.Context, name string) error
}

func (a *api) confirmFence(ctx context.Context, body admin.ConfirmBody) (any, error) {
	node, ok := a.Node.(FenceConfirmer)
	switch {
	case body.Name == "":
		return nil, admin.Usage("name is missing", `write {"name":"a"}`)
	case !ok:
		return nil, &admin.Error{Kind: admin.KindRefused, Detail: "this instance runs no fence command"}
	}
	return a.respond(node.ConfirmFence(ctx, body.Name))
}
