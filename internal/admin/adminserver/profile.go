package adminserver

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// profileSource is implemented by an [Instance] that times the steps of workflows.
type profileSource interface {
	Profile(ctx context.Context, since time.Time) (admin.Profile, error)
}

func (a *api) profile(_ http.ResponseWriter, r *http.Request) (any, error) {
	node, ok := a.Node.(profileSource)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance keeps no profile"}
	}

	since := time.Now().Add(-admin.DefaultProfileTime)
	params := new(flag.FlagSet)
	params.Func("since", "", func(text string) (err error) {
		since, err = parseSince(text)
		return err
	})
	if err := apihttp.ReadQuery(r, params); err != nil {
		return nil, err
	}
	return node.Profile(r.Context(), since)
}

// parseSince reads a time, which can also be written as a duration before now.
func parseSince(text string) (time.Time, error) {
	if ago, err := time.ParseDuration(text); err == nil && ago > 0 {
		return time.Now().Add(-ago), nil
	}

	since, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return since, errors.New("expected a duration such as 3h, or a time such as 2026-12-24T22:00:00Z")
	}
	return since, nil
}
