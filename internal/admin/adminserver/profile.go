package adminserver

import (
	"context"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// profileSource is implemented by a [Node] that times the steps of workflows.
type profileSource interface {
	Profile(ctx context.Context) (admin.Profile, error)
}

func (a *api) profile(_ http.ResponseWriter, r *http.Request) (any, error) {
	node, ok := a.Node.(profileSource)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance keeps no profile"}
	}
	return node.Profile(r.Context())
}
