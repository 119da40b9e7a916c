package adminserver

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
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

	for _, ctx := range []context.Context{ctx, t.Context()} {
		if _, err := adminclient.New(path).Drain(ctx, false); err != nil {
			t.Fatal(err)
		}
	}

	// Another client may leave out the query parameter serviceWaitMs, or decline the wait.
	for _, route := range []string{"/v1/drain", "/v1/drain?serviceWaitMs=0"} {
		if w := ask(node, http.MethodPost, route, "{}"); w.Code != http.StatusOK {
			t.Fatalf("%s: %d, %s", route, w.Code, w.Body)
		}
	}

	want := []string{"drain for 5m0s", "drain for 24h0m0s", "drain for 24h0m0s", "drain"}
	if got := node.ordered(); !slices.Equal(got, want) {
		t.Errorf("the orders are %q, want %q", got, want)
	}
}
