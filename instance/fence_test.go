package instance

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestFenceOpens has a master b, and a witness whose history cannot be read.
func TestFenceOpens(t *testing.T) {
	system.Test(t)
	t.Parallel()
	c, begun, now := newCluster(t), make(chan admin.Term, 8), make(chan struct{})
	run := func(name string, set ...string) (*Node, chan error) {
		cfg := c.config(name, append(set,
			"failover.quorum=2", "failover.voters=b;w", "failover.fence.command=go version")...)
		var n *Node
		cfg.Now, cfg.Abort = now, func(string) {}
		n, err := Open(cfg, func(ctx context.Context, _ *Master) error {
			terms := n.history.View().Terms
			begun <- terms[len(terms)-1]
			return idle(ctx, nil)
		})
		if err != nil {
			t.Fatal(err)
		}
		n.history.Changes = []admin.Change{{Time: admin.Time{Time: time.Date(10000, 6, 1, 0, 0, 0, 0, time.UTC)}}} // no other instance can parse this year
		ended := make(chan error, 1)
		go func() { ended <- n.Run(t.Context()) }()
		return n, ended
	}
	b, bEnded := run("b")
	_, wEnded := run("w", "failover.candidate=false")
	term := expect(t, "the work", begun)
	if waited := time.Since(term.From.Time); waited < b.settings.Down()/2 {
		t.Errorf("the work began after %v, although only the witness may know whom to fence", waited)
	}
	if !term.Worked {
		t.Error("the history does not say that all earlier masters are fenced, so the next master would fence them again")
	}

	close(now)
	_, _ = expect(t, "the end of b", bEnded), expect(t, "the end of w", wEnded)
	var opened atomic.Bool
	b.fence.Open(1, func(uint64) { opened.Store(true) })
	async.Poll(t.Context(), time.Millisecond, func() bool { return !b.fence.Waiting() })
	if opened.Load() {
		t.Error("the work began after the instance had ended")
	}
}
