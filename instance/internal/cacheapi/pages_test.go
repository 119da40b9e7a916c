package cacheapi

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The keys are sorted once for all pages, and anew for the next listing.
func TestPagesShareTheirKeys(t *testing.T) {
	a := openCache(t, "a", nil)
	promote(t, a)
	put := func(key string, inFlight bool) {
		if err := a.Put(t.Context(), cache.DefaultName, key, nil, inFlight); err != nil {
			t.Fatal(err)
		}
	}
	page := func(after, want string) {
		t.Helper()
		list, err := a.List(cache.DefaultName, admin.CacheQuery{State: "in-flight", After: after, Limit: 2})
		got := ""
		for _, e := range list {
			got += e.Key
		}
		if err != nil || got != want {
			t.Errorf("after %q: %q, %v; want %q", after, got, err, want)
		}
	}
	for i := range 8 {
		put(fmt.Sprint(i), true)
	}
	page("", "01")
	first := a.listings.byName[cache.DefaultName]
	put("2", false)
	page("1", "34")
	if a.listings.byName[cache.DefaultName] != first {
		t.Error("the second page has sorted the keys again")
	}
	put("0a", true)
	page("", "00a")
	put("8", true)
	page("6", "78")
}
