package admin

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"
)

// After a drain, the instance delays its answer until the service works on its successor. If the caller's deadline
// comes first, the caller should still get a success and not a timeout, because the drain itself is done. So the client
// sends its remaining time in the query parameter serviceWaitMs, and the instance answers within that time.
//
// Without that parameter the instance does not wait, because it cannot know when the caller times out.

// longestServiceWait is the wait that a client requests if its context has no deadline. It is longer than any wait that
// the instance itself permits.
const longestServiceWait = 24 * time.Hour

// deadlineDrainer is a [Node] whose drain can wait for the service until a deadline.
type deadlineDrainer interface {
	DrainBy(ctx context.Context, force bool, deadline time.Time) error
}

func (a *api) drain(w http.ResponseWriter, r *http.Request) (any, error) {
	// Unknown query parameters are not rejected, because this route has always ignored them.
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
// If the instance was master and force is false, Drain then waits until the service works on the successor. If no
// instance is left that can run the service, the former master undoes the drain, and the error has [KindRefused]. If
// the deadline of ctx comes during that wait, Drain stops waiting and returns no error.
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
