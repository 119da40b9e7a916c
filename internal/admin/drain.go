package admin

import (
	"context"
	"net/http"
	"time"
)

// Drain makes the instance resign if it is master, and keeps it from becoming master again until Resume is called.
//
// If the instance is master or is drained already, and force is false, Drain succeeds only when the service has worked
// on another machine for five seconds. If no instance is left that can run the service, the error has [KindRefused],
// and the call that has drained the master undoes that. After ten minutes, or shortly before the deadline of ctx, the
// error has [KindTimeout], and the instance stays drained.
func (c *Client) Drain(ctx context.Context, force bool) (Status, error) {
	wait := LongestServiceWait
	if deadline, ok := ctx.Deadline(); ok {
		// Leave some time for the answer.
		left := time.Until(deadline)
		wait = max(left-min(left/4, time.Second), time.Millisecond)
	}

	path := withQuery("/v1/drain", "serviceWaitMs", timeoutMs(wait))
	return call[Status](ctx, c, http.MethodPost, path, ForceBody{force})
}
