package cache_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
)

func TestOnlyChangedBlocksGetNewVersions(t *testing.T) {
	_, n := openLoneMaster(t)
	want := map[string]int{}
	for i := range 1000 {
		key := fmt.Sprint(i)
		if want[key] = 1; i >= 995 {
			want[key] = 600 << 10 // these values do not fit into one batch
		}
		noError(t, n.Put(t.Context(), key, make([]byte, want[key])))
	}
	before, got, blockOf := n.Blocks(), map[string]int{}, map[string]int{}
	for i := range before.Versions {
		before.Walk(i, nil, func(e *cache.Entry) { got[e.Key], blockOf[e.Key] = got[e.Key]+len(e.Value), i })
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the blocks have %d entries, or some twice", len(got))
	}
	noError(t, errors.Join(n.Put(t.Context(), "300", nil), n.Remove(t.Context(), "600")))
	for i, version := range n.Blocks().Versions {
		if changed := i == blockOf["300"] || i == blockOf["600"]; (version != before.Versions[i]) != changed {
			t.Errorf("block %d went from version %d to %d", i, before.Versions[i], version)
		}
	}
}

func TestWorkflowIsListedWhileItHasRuns(t *testing.T) {
	_, n := openLoneMaster(t)
	for _, key := range []string{"flow/a/1", "flow/a/1", "flow/b/1", "flow/b/2/3", "flow/c", "flow-part/1/d/1"} {
		noError(t, n.Put(t.Context(), key, nil))
	}
	noError(t, errors.Join(n.Remove(t.Context(), "flow/a/1"), n.Remove(t.Context(), "flow/b/1")))
	if got := n.RunWorkflows(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got %q", got)
	}
}
