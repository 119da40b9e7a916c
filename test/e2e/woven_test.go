//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// The successor knows of each producer that has run, whether it and its workflow are woven or wrapped.
func TestSuccessorKnowsWhatWovenStepsHavePublished(t *testing.T) {
	c := lab.New(t, "failover.delay=250", "failover.retries=10")
	program := filepath.Join(c.Dir, "woven")
	lab.Do(t, "testdata/woven", lab.Binary(), "weave", "go", "build", "-trimpath", "-o", program, ".")

	a := c.Start("a", program, c.Dir)
	a.WaitState(admin.StateMaster, soon)
	b := c.Start("b", "sleep", "600")
	a.WaitStatus("b is in sync", soon, func(s admin.Status) bool { return len(s.Cache.InSync) == 1 })
	if err := os.WriteFile(filepath.Join(c.Dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	var refused string
	lab.Wait(t, "the program has published", soon, func() bool {
		text, _ := os.ReadFile(filepath.Join(c.Dir, "errors"))
		refused = string(text)
		return refused != ""
	})
	const want = "by-another-id: profiler: the producer notify has no context"
	if !strings.HasPrefix(refused, want) || strings.Count(refused, "\n") != 1 {
		t.Errorf("the errors are\n%swant only %q", refused, want)
	}

	a.KillHard()
	b.WaitState(admin.StateMaster, soon)

	client := adminclient.New(c.Socket("b"))
	for id, producer := range map[string]string{
		"woven-in-woven":   "ship",
		"woven-in-wrapped": "ship",
		"wrapped-in-woven": "mail",
		"by-id-in-woven":   "notify",
		"by-id-in-wrapped": "notify",
	} {
		// Only the start of a producer is committed, so its end may be lost.
		e, err := client.CacheGet(t.Context(), "FAILOVER_CACHE", id, false)
		began := slices.Concat(e.Published, e.Doubt)
		if err != nil || e.State != "in-flight" || !slices.Equal(began, []string{producer}) {
			t.Errorf("%s is %q with %q, error %v; want in-flight with %s", id, e.State, began, err, producer)
		}
	}
}
