//go:build linux

package compat

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

func expectAdviceToUpgrade(t *testing.T, socket string) {
	t.Helper()
	if got := deliver(t, socket, "orders", "new", "works"); !strings.Contains(got.end, "upgrade") {
		t.Errorf("under 0.4.0 a delivery gives %+v, want the advice to upgrade", got)
	}
}

// This is the limit that CHANGELOG.md states.
func TestEffectsRepeatWithTheirKeysOnceRelease040HasRewrittenTheMessage(t *testing.T) {
	old, now := programOf(t, release040), lab.Binary()
	t.Parallel()
	f := newFleet(t, 1)
	f.restart(now, "a")
	first := deliver(t, f.Socket("a"), "orders", "o-1", "crashes")
	f.restart(old, "a")
	f.do("a", "messages", "cancel", "o-1")
	f.restart(now, "a")
	if got := deliver(t, f.Socket("a"), "orders", "o-1", "works"); got != (sale{end: "permanent"}) {
		t.Errorf("the message that 0.4.0 has cancelled gives %+v, want a permanent error and no effect", got)
	}
	f.do("a", "messages", "retry", "o-1")
	got := deliver(t, f.Socket("a"), "orders", "o-1", "works")
	if got.charge != first.charge || got.ship != first.ship || got.end != "done" {
		t.Errorf("after a retry the message gives %+v, want the keys of %+v", got, first)
	}
}
