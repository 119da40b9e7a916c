//go:build linux

package compat

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestOutcomesOfBatches(t *testing.T) {
	p := userProgram{name: "batch", since: release050, unordered: true}
	compareOutcomes(t, p, func(r *trial) {
		r.post("/long", "")
		r.post("/long", "")
		r.note("the status names the long batch: %v", strings.Contains(r.do("status"), `"long"`))

		r.create("down")
		r.post("/partial", "")
		r.post("/rejected", "")

		// In each of these batches, an effect can end only after the stop's refusal of another row has returned.
		paths := []string{"/mutex", "/channel", "/group-mutex", "/group-channel"}
		for _, path := range paths {
			defer r.postAndLeave(path, "")()
		}
		r.await("waiting in", len(paths))
		r.restart(syscall.SIGTERM)

		r.remove("down")
		for _, path := range paths {
			r.post(path, "")
		}
	})
}

// Release 0.8.0 reads the records with notes on inner deliveries, overflows and a handler without a status, and serves
// a program that sends them.
func TestBatchesBesideRelease080(t *testing.T) {
	system.Test(t)
	p, old := userProgram{name: "batch"}, programOf(t, release080)
	program := p.build(t, must(filepath.Abs("../..")), lab.Binary())
	t.Parallel()

	play(t, p, lab.Binary(), []string{program}, func(r *trial) {
		prints := func(part string, args ...string) bool {
			return strings.Contains(strings.Join(strings.Fields(r.do(args...)), " "), part)
		}
		expectShown := func(id, part string) {
			t.Helper()
			if !prints(part, "messages", "show", id) {
				t.Errorf("messages show prints %s, want %q in it", r.do("messages", "show", id), part)
			}
		}
		changeTo := func(binary string) {
			r.binary = binary
			r.restart(syscall.SIGTERM)
		}

		r.create("down")
		for _, path := range []string{"/webhook", "/partial", "/long", "/long", "/rejected"} {
			r.post(path, "")
		}
		webhook := r.messages("?workflow=webhooks")[0].ID

		changeTo(old)
		expectShown("partial", "It runs again with its next delivery")
		expectShown(webhook, "Deliver it again, or cancel it")
		expectShown("rejected", "A further delivery fails")
		_, err := admin.NewClient(r.cluster.Socket("a")).AcknowledgeMessages(t.Context(), "partial")
		if admin.KindOf(err) != admin.KindRefused {
			t.Errorf("0.8.0 answers an acknowledgement with ids with %v, want a refusal", err)
		}

		changeTo(lab.Binary())
		expectShown("partial", "others may be missing")
		expectShown(webhook, "has to call WriteHeader")
		lab.Wait(t, "the problem", time.Minute, func() bool { return prints("profiler.Each", "status") })
		if !prints("rejected#1", "messages", "retry", "rejected") {
			t.Error("the retry does not name the rejected row")
		}
		if !prints(`message "partial"`, "acknowledge", "partial") {
			t.Error("acknowledge does not name the message that it has cleared")
		}

		changeTo(old)
		r.remove("down")
		outcomes := map[string]string{
			"/partial":  `"<nil>"`,
			"/long":     `"<nil>"`,
			"/rejected": `"rejected"`,
			"/webhook":  `"noted"`,
		}
		for path, want := range outcomes {
			if got, err := r.send(t.Context(), path, "", nil); !strings.HasSuffix(got, want) {
				t.Errorf("with 0.8.0, %s gets %s, %v, want %s", path, got, err, want)
			}
		}
		if got := r.count("noted the webhook"); got != 1 {
			t.Errorf("the effect of the webhook has run %d times, want once", got)
		}
	})
}
