package admin

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"
)

// A drain waits for the service on the successor, and succeeds if the caller's deadline ends that wait. So the client
// sends its deadline, and the instance answers before it. Without that query the instance does not wait, because a
// client for 0.12.0 would time out. An instance of 0.12.0 ignores the query, and never waits.

// longestServiceWait is sent by a client without a deadline. It exceeds the instance's own limits.
const longestServiceWait = 24 * time.Hour

// deadlineDrainer is a [Node] whose drain can wait for the service until a deadline.
type deadlineDrainer interface {
	DrainBy(ctx context.Context, force bool, deadline time.Time) error
}

func (a *api) drain(w http.ResponseWriter, r *http.Request) (any, error) {
	// Other parameters are ignored, as they always were on this route.
	given := r.URL.Query().Get("serviceWaitMs")
	waitMs, err := strconv.ParseInt(cmp.Or(given, "0"), 10, 64)
	if err != nil || waitMs < 0 {
		return nil, usage("serviceWaitMs is not a number of milliseconds", "leave it out for no wait")
	}

	return operationHandler(a, func(ctx context.Context, body forceBody) (any, error) {
		if node, ok := a.Node.(deadlineDrainer); ok && waitMs > 0 {
			return a.respond(node.DrainBy(ctx, body.Force, time.Now().Add(cappedMillis(waitMs))))
		}
		return a.respond(a.Node.Drain(ctx, body.Force))
	})(w, r)
}

// Drain makes the instance resign if it is master, and keeps it from becoming master again until Resume is called.
//
// Without force, a master then waits until the service works on its successor. If no instance is left that can run the
// service, it undoes the drain, and the error has [KindRefused]. A deadline of ctx ends that wait without an error.
func (c *Client) Drain(ctx context.Context, force bool) (Status, error) {
	wait := longestServiceWait
	if deadline, ok := ctx.Deadline(); ok {
		// Leave some time for the answer.
		left := time.Until(deadline)
		wait = left - min(left/4, time.Second)
	}

	path := withQuery("/v1/drain", "serviceWaitMs", timeoutMs(wait))
	return call[Status](ctx, c, http.MethodPost, path, forceBody{force})
}
