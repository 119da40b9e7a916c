package adminserver

import (
	"context"
	"flag"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// workflowLister is a [Messages] that can count runs. If reuse is true, it may return an earlier count.
type workflowLister interface {
	Workflows(ctx context.Context, reuse bool) (admin.WorkflowList, error)
}

func (a *api) listWorkflows(_ http.ResponseWriter, r *http.Request) (any, error) {
	var params flag.FlagSet
	reuse := params.Bool("reuse", false, "")
	if err := apihttp.ReadQuery(r, &params); err != nil {
		return nil, err
	}

	lister, ok := a.Messages.(workflowLister)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance counts no workflows"}
	}
	return lister.Workflows(r.Context(), *reuse)
}
