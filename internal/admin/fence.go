package admin

import (
	"context"
	"net/http"
)

// FenceConfirmer is a [Node] to which an operator can confirm that the machine of an earlier master is off. The master
// then starts its work without fencing that machine.
type FenceConfirmer interface {
	ConfirmFence(ctx context.Context, name string) error
}

type confirmBody struct {
	Name string `json:"name"`
}

func (a *api) confirmFence(ctx context.Context, body confirmBody) (any, error) {
	node, ok := a.Node.(FenceConfirmer)
	switch {
	case body.Name == "":
		return nil, usage("name is missing", `write {"name":"a"}`)
	case !ok:
		return nil, &Error{Kind: KindRefused, Detail: "this instance fences nobody"}
	}
	return a.respond(node.ConfirmFence(ctx, body.Name))
}

// ConfirmFence declares that the machine of the named earlier master is off. Only a master that waits for its
// fence accepts this.
func (c *Client) ConfirmFence(ctx context.Context, name string) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, "/v1/fence/confirm", confirmBody{name})
}
