//go:build linux

package compat

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Release 0.6.0 reads a record with a story, and drops the story when it writes the record. It has no deep search.
func TestStoryBesideRelease060(t *testing.T) {
	system.Test(t)
	old, now := programOf(t, release060), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1)
	sell := func(id, shipping string) sale { return deliver(t, f.Socket("a"), rememberingWorkflow, id, shipping) }
	expectText := func(part string, args ...string) {
		t.Helper()
		if out := f.Do(append(args, "--socket", f.Socket("a"))...); !strings.Contains(out, part) {
			t.Errorf("%q lacks %q:\n%s", args, part, out)
		}
	}
	f.restart(now, "a")
	refused := sell("rewritten", "refused")
	sell("kept", "refused")
	f.do("a", "messages", "retry", "kept", "rewritten")
	sell("kept", "works")

	f.restart(old, "a")
	expectText("kept", "messages", "ls", "--search", "kep")
	if got, want := sell("rewritten", "works"), (sale{"", refused.ship, refused.receipt, "done"}); got != want {
		t.Errorf("with 0.6.0 the order gives %+v, want %+v", got, want)
	}

	f.restart(now, "a")
	expectText("(1 attempt is missing)", "messages", "show", "rewritten")
	expectText("repeated, completed", "messages", "show", "kept")
	expectText("rewritten", "messages", "ls", "--search", refused.ship)
}
