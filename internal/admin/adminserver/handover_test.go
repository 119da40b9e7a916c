package adminserver

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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

// failingNode is an instance on whose successors the service fails.
type failingNode struct{ *fakeNode }

func (failingNode) WatchSwitchover() func(context.Context, string) error {
	return func(_ context.Context, successor string) error {
		return &admin.Error{Kind: admin.KindRefused, Detail: "the service does not work on " + successor}
	}
}

func TestSwitchoverWaitsForTheServiceUnlessTheCallerDeclines(t *testing.T) {
	node := failingNode{newFakeNode()}
	for route, want := range map[string]int{
		"/v1/switchover":                    http.StatusConflict,
		"/v1/switchover?serviceWaitMs=9000": http.StatusConflict,
		"/v1/switchover?serviceWaitMs=0":    http.StatusOK,
	} {
		if w := ask(node, http.MethodPost, route, "{}"); w.Code != want {
			t.Errorf("%s answers %d with %s, want %d", route, w.Code, w.Body, want)
		}
	}

	path, _ := serve(t, node, nil)
	if _, err := adminclient.New(path).Switchover(t.Context(), "c", 0); admin.KindOf(err) != admin.KindRefused {
		t.Errorf("Switchover returns %v, want a refusal", err)
	}
	if master, err := adminclient.New(path).HandOver(t.Context(), "c", 0); master != "c" || err != nil {
		t.Errorf("HandOver returns %q, %v; want c", master, err)
	}
}
