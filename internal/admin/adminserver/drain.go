package adminserver

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// deadlineDrainer is a [Node] whose drain can wait for the service until a deadline.
type deadlineDrainer interface {
	DrainBy(ctx context.Context, force bool, deadline time.Time) error
}

func (a *api) drain(w http.ResponseWriter, r *http.Request) (any, error) {
	// Unknown query parameters are not rejected, because this route has always ignored them.
	given := r.URL.Query().Get("serviceWaitMs")
	waitMs, err := strconv.ParseInt(cmp.Or(given, strconv.FormatInt(admin.LongestServiceWait.Milliseconds(), 10)), 10,
		64)
	if err != nil || waitMs < 0 {
		return nil, admin.Usage("serviceWaitMs is not a number of milliseconds", "leave it out, or pass 0 for no wait")
	}

	return operationHandler(a, func(ctx context.Context, body admin.ForceBody) (any, error) {
		if node, ok := a.Node.(deadlineDrainer); ok && waitMs > 0 {
			return a.respond(node.DrainBy(ctx, body.Force, time.Now().Add(cappedMillis(waitMs))))
		}
		return a.respond(a.Node.Drain(ctx, body.Force))
	})(w, r)
}
