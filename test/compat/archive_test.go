//go:build linux

package compat

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const twoRecords = "failover.cache.max.entries=2"

func TestArchiveSurvivesRelease050AndAnImport(t *testing.T) {
	system.Test(t)
	old, now := programOf(t, release050), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1, twoRecords)
	sell := func(id, shipping string) sale { return deliver(t, f.Socket("a"), rememberingWorkflow, id, shipping) }
	evict := func(prefix string) {
		for i := range 4 {
			if got := sell(fmt.Sprint(prefix, i), "works"); got.end != "done" {
				t.Fatalf("an order gives %+v", got)
			}
		}
	}
	expectText := func(part string, args ...string) {
		if out := f.do("a", args...); !strings.Contains(out, part) || strings.Contains(out, "0001-01-01") {
			t.Errorf("%q lacks %q, or has the year 1:\n%s", args, part, out)
		}
	}
	f.restart(now, "a")
	sell("done", "works")
	refused := sell("refused", "refused")
	evict("first-")
	stored := f.entries("a")

	f.restart(old, "a")
	f.expectEntries(stored)
	evict("lost-")
	f.restart(now, "a")
	expectText("0.5.0 or earlier has evicted", "status", "-o", "json")

	export := f.do("a", "cache", "export")
	f = newFleet(t, 1, twoRecords)
	f.restart(now, "a")
	must(admin.NewClient(f.Socket("a")).CacheImport(t.Context(), "", []byte(export), time.Minute))
	expectText("remember/72h0m0s/"+rememberingWorkflow, "cache", "stats")
	expectText("archived", "messages", "show", "done")
	for id, end := range map[string]string{"done": "done", "refused": "permanent"} {
		if got := sell(id, "works"); got != (sale{end: end}) {
			t.Errorf("the order %s gives %+v", id, got)
		}
	}
	f.do("a", "messages", "retry", "refused")
	if got, want := sell("refused", "works"), (sale{"", refused.ship, refused.receipt, "done"}); got != want {
		t.Errorf("the retried order gives %+v, want %+v", got, want)
	}
	if f.do("a", "cache", "rm", "done"); sell("done", "works").charge == "" {
		t.Error("the removed order is still done")
	}
}

// A program without Remember may rely on using a key again after its eviction.
func TestOutcomesOfEvictedRequests(t *testing.T) {
	compareOutcomes(t, userProgram{name: "http", since: release050, settings: []string{twoRecords}}, func(r *trial) {
		order := func(key, item string) { r.post("/orders", item, "Account: ann", "Idempotency-Key: "+key) }
		for _, key := range []string{"o-1", "o-2", "o-3", "o-4", "o-1"} {
			order(key, "kettle")
		}
		r.restart(syscall.SIGKILL)
		order("o-2", "spoon")
		r.note("an archive exists: %v", strings.Contains(r.do("cache", "stats"), "ARCHIVE"))
	})
}
