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

// Release 0.7.0 reads refused parts, an overruled cancel, a replaced record and the note of an acknowledgement, and
// they are whole after the next upgrade.
func TestRareRecordsBesideRelease070(t *testing.T) {
	system.Test(t)
	old, now := programOf(t, release070), lab.Binary()
	t.Parallel()

	const replaced = "t/0/1 (replaced 1)"
	f := newFleet(t, 1, "failover.cache.max.in.flight=1") // so the cluster refuses an inner delivery
	sell := func(id, shipping string) sale { return deliver(t, f.Socket("a"), "orders", id, shipping) }
	expectText := func(part string, want bool, args ...string) {
		t.Helper()
		out := strings.Join(strings.Fields(f.do("a", append([]string{"messages"}, args...)...)), " ")
		if strings.Contains(out, part) != want {
			t.Errorf("messages %q prints\n%s\nwant %q in it: %v", args, out, part, want)
		}
	}

	f.restart(now, "a")
	sell("seen-to", "crashes")
	f.do("a", "messages", "cancel", "seen-to")
	f.do("a", "acknowledge")
	sell("partial", "mails")
	sell("overruled", "cancels")
	halfDone := sell("t/0/1#1", "crashes")
	sell("t/0/1#2", "works")

	f.restart(old, "a")
	for _, id := range []string{"partial", "overruled", "t/0/1#2"} {
		got, want := sell(id, "works"), sale{end: "done"}
		if got != want {
			t.Errorf("with 0.7.0 the order %s gives %+v, want %+v", id, got, want)
		}
	}
	if got := sell("beside", "mails"); got.end != "done" {
		t.Errorf("with 0.7.0 an order that reports a refused part gives %+v, want it to be done", got)
	}
	expectText("acknowledged", false, "ls")
	expectText(replaced, true, "ls", "--state", "failed")
	f.do("a", "messages", "retry", replaced)

	f.restart(now, "a")
	expectText("mail-of-partial", true, "show", "partial")
	expectText("completed nevertheless", true, "show", "overruled")
	expectText(halfDone.charge, true, "show", replaced)
	expectText("seen-to", false, "ls", "--state", "in-doubt")
}
