package flow_test

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// cancelAndRetry checks that the program reports the end of a cancelled attempt, for which a retry waits.
func (r *rig) cancelAndRetry() {
	c, of := adminclient.New(r.socket()), admin.MessageRef{ID: "cancelled", Workflow: "script"}
	await, release := r.hold(of.ID, "b")
	r.start(of.ID, steps("a", "b", "c"))
	await()
	if _, err := c.CancelMessage(r.t.Context(), of, 0); err != nil {
		r.t.Fatal(err)
	}
	release()
	r.expect(of.ID, "cancelled ", "a#1 b#1")
	r.until("the retry is accepted", func() bool {
		_, err := c.RetryMessage(r.t.Context(), of, 0)
		return err == nil
	})
	r.expect(of.ID, "done >abc", "")
	// A thread of Python returns its result despite the cancel. Any other step may have been cut off.
	threads := len(r.command) == 2
	if got := r.called(of.ID); got != "a#1 b#1 c#1" && (threads || got != "a#1 b#1 b#1 c#1") {
		r.t.Errorf("after a cancel and a retry the steps were %q", got)
	}
}
