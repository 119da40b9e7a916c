package adminclient

import (
	"context"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Acknowledge clears the problems and advice of the instance that report a past event. The help of
// `interlok-ha acknowledge` lists them.
func (c *Client) Acknowledge(ctx context.Context) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/acknowledge", struct{}{})
}

// AcknowledgeMessages clears what the master reports about the messages with these ids, and nothing else. If one of the
// messages is unknown, it clears nothing, and the error has [admin.KindUnknown].
func (c *Client) AcknowledgeMessages(ctx context.Context, ids ...string) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, admin.AcknowledgeMessagesPath, admin.AcknowledgeBody{IDs: ids})
}

// CancelSwitchover calls off a switchover, a failback or a drain without force that still waits for a successor or for
// the job of a timer. The master works on, a drain is undone, and the call that has ordered the handover fails.
//
// The error has [admin.KindNotMaster] on a slave, and [admin.KindRefused] if no handover can be called off.
func (c *Client) CancelSwitchover(ctx context.Context) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, admin.CancelHandoverPath, struct{}{})
}

// Drain makes the instance resign if it is master, and keeps it from becoming master again until Resume is called.
//
// If the instance is master or is drained already, and force is false, Drain succeeds only when the service has worked
// on another machine for five seconds. If no instance is left that can run the service, the error has
// [admin.KindRefused], and the call that has drained the master undoes that. After ten minutes, or shortly before the
// deadline of ctx, the error has [admin.KindTimeout], and the instance stays drained.
func (c *Client) Drain(ctx context.Context, force bool) (admin.Status, error) {
	path := withServiceWait(ctx, "/v1/drain")
	return call[admin.Status](ctx, c, http.MethodPost, path, admin.ForceBody{Force: force})
}

// withServiceWait adds to the path of a handover for how long the instance may wait for the service.
func withServiceWait(ctx context.Context, path string) string {
	wait := admin.LongestServiceWait
	if deadline, ok := ctx.Deadline(); ok {
		// Leave some time for the answer.
		left := time.Until(deadline)
		wait = max(left-min(left/4, time.Second), time.Millisecond)
	}
	return withQuery(path, "serviceWaitMs", timeoutMs(wait))
}

// ConfirmFence declares that the machine of the named earlier master is off. Only a master that waits for its
// fence accepts this.
func (c *Client) ConfirmFence(ctx context.Context, name string) (admin.Status, error) {
	return call[admin.Status](ctx, c, http.MethodPost, "/v1/fence/confirm", admin.ConfirmBody{Name: name})
}

// Members returns the members of the cluster.
func (c *Client) Members(ctx context.Context) (admin.Members, error) {
	return call[admin.Members](ctx, c, http.MethodGet, "/v1/members", nil)
}

// RemoveMember removes a member for good, and returns the remaining ones. A running member that no spare can replace
// is removed only if confirmed is true.
func (c *Client) RemoveMember(ctx context.Context, name string, confirmed bool) (admin.Members, error) {
	return call[admin.Members](ctx, c, http.MethodPost, "/v1/members/rm",
		admin.RemoveMemberBody{Name: name, Yes: confirmed})
}
