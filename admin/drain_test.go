package admin

import (
	"context"
	"slices"
	"testing"
	"time"
)

// deadlineNode is an instance that records the deadline of a drain.
type deadlineNode struct{ *fakeNode }

func (n deadlineNode) DrainBy(_ context.Context, _ bool, deadline time.Time) error {
	return n.order("drain for " + time.Until(deadline).Round(time.Minute).String())
}

func TestDrainPassesTheCallersDeadlineOn(t *testing.T) {
	node := deadlineNode{newFakeNode()}
	path, _ := serve(t, node, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	if _, err := NewClient(path).Drain(ctx, false); err != nil {
		t.Fatal(err)
	}
	if got, want := node.ordered(), []string{"drain for 5m0s"}; !slices.Equal(got, want) {
		t.Errorf("the orders are %q, want %q", got, want)
	}
}
