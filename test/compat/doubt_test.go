//go:build linux

package compat

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Release 0.7.0 reads the journals with the flags about doubts, and today's code finds the doubts in its records.
func TestDoubtsBesideRelease070(t *testing.T) {
	system.Test(t)
	old, now := programOf(t, release070), lab.Binary()
	t.Parallel()

	f := newFleet(t, 1)
	sell := func(id, shipping string) sale { return deliver(t, f.Socket("a"), "orders", id, shipping) }
	expectInDoubt := func(want bool) {
		t.Helper()
		out := f.Do("messages", "ls", "--state", "in-doubt", "--socket", f.Socket("a"))
		if strings.Contains(out, "acknowledged") != want {
			t.Errorf("the messages in doubt are\n%s\nwant the order among them: %v", out, want)
		}
	}

	f.restart(old, "a")
	first := map[string]sale{"acknowledged": sell("acknowledged", "fails"), "retried": sell("retried", "refused")}
	f.do("a", "messages", "cancel", "acknowledged")

	f.restart(now, "a")
	expectInDoubt(true)
	f.do("a", "messages", "retry", "retried")
	f.do("a", "acknowledge")
	expectInDoubt(false)

	f.restart(old, "a")
	f.do("a", "messages", "retry", "acknowledged")
	for id, before := range first {
		got, want := sell(id, "works"), sale{"", before.ship, before.receipt, "done"}
		if got != want {
			t.Errorf("with 0.7.0 the order %s gives %+v, want %+v", id, got, want)
		}
	}
}
