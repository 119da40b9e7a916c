package admin

import (
	"cmp"
	"context"
)

// walkWithoutDeep is [Client.WalkMessages] for an instance up to release 0.6.0, which rejects q.Deep.
func (c *Client) walkWithoutDeep(ctx context.Context, q MessageQuery, visit func(Message)) (MessagePage, error) {
	q.Deep = false
	p, err := c.WalkMessages(ctx, q, visit)
	p.Warning = cmp.Or(p.Warning, "this instance runs an earlier release, which does not search keys or effects")
	return p, err
}
