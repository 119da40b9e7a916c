package admin

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"
)

// The instance answers the drain of a master only when the service works on its successor. The query parameter
// serviceWaitMs limits that wait, so that a caller with a deadline receives the reason for a failure. With 0 the
// instance does not wait.

// longestServiceWait applies if the caller has no deadline. It is longer than any wait that the instance permits.
const longestServiceWait = 24 * time.Hour

// deadlineDrainer is a [Node] whose drain can wait for the service until a deadline.
type deadlineDrainer interface {
	DrainBy(ctx context.Context, force bool, deadline time.Time) error
}

func (a *api) drain(w http.ResponseWriter, r *http.Request) (any, error) {
	// Unknown query parameters are not rejected, because this route has always ignored them.
	given := r.URL.Query().Get("serviceWaitMs")
	waitMs, err := strconv.ParseInt(cmp.Or(given, strconv.FormatInt(longestServiceWait.Milliseconds(), 10)), 10, 64)
	if err != nil || waitMs < 0 {
		return nil, usage("serviceWaitMs is not a number of milliseconds", "leave it out, or pass 0 for no wait")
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
// If the instance is master or is drained already, and force is false, Drain succeeds only when the service has worked
// on another machine for five seconds. If no instance is left that can run the service, the error has [KindRefused],
// and the call that has drained the master undoes that. After ten minutes, or shortly before the deadline of ctx, the
// error has [KindTimeout], and the instance stays drained.
func (c *Client) Drain(ctx context.Context, force bool) (Status, error) {
	wait := longestServiceWait
	if deadline, ok := ctx.Deadline(); ok {
		// Leave some time for the answer.
		left := time.Until(deadline)
		wait = max(left-min(left/4, time.Second), time.Millisecond)
	}

	path := withQuery("/v1/drain", "serviceWaitMs", timeoutMs(wait))
	return call[Status](ctx, c, http.MethodPost, path, forceBody{force})
}
