package admin

import (
	"context"
	"net/http"
)

// Acknowledger is a [Node] with problems that report a past event, such as a loss of entries. They last until an
// operator acknowledges them.
type Acknowledger interface {
	Acknowledge(ctx context.Context) error
}

func (a *api) acknowledge(ctx context.Context, _ struct{}) (any, error) {
	node, ok := a.Node.(Acknowledger)
	if !ok {
		return nil, &Error{Kind: KindRefused, Detail: "this instance has no problems that can be acknowledged"}
	}
	return a.respond(node.Acknowledge(ctx))
}

// Acknowledge clears the problems and advice of the instance that report a past event. The help of
// `interlok-ha acknowledge` lists them.
func (c *Client) Acknowledge(ctx context.Context) (Status, error) {
	return call[Status](ctx, c, http.MethodPost, "/v1/acknowledge", struct{}{})
}
