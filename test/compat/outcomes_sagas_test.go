//go:build linux

package compat

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestOutcomesOfAProgramWithoutUndoAndGraceful(t *testing.T) {
	compareOutcomes(t, userProgram{name: "defaults", since: release050}, func(r *trial) {
		for _, request := range []string{
			"charge lost-mail", "ship lost-mail",
			"half withdrawn", "reject withdrawn", "ship withdrawn",
			"half former-type", "charge former-type",
		} {
			handler, order, _ := strings.Cut(request, " ")
			r.post("/sales/"+handler, order)
		}
		defer r.postAndLeave("/sales/stop", "cut")()
		r.await("waiting for the stop", 1)
		r.restart(syscall.SIGTERM)
		r.post("/orders/half", "later")
		r.awaitEnd("later") // so Resume has had its chance with the refused order
		r.post("/orders/ship", "refused")
		r.post("/sales/stop", "cut")
	})
}

func TestProgramPutBackToRelease050ShipsNoUndoneOrder(t *testing.T) {
	system.Test(t)
	p := userProgram{name: "undo"}
	program := p.build(t, must(filepath.Abs("../..")), lab.Binary())
	old := userProgram{name: "defaults"}.build(t, sourceOf(t, release050), programOf(t, release050))
	t.Parallel()
	play(t, p, lab.Binary(), []string{program}, func(r *trial) {
		r.create("ship-fails")
		r.create("refund-fails")
		r.post("/refundable", "owed", "Idempotency-Key: owed")
		id := r.messages("?state=unfinished")[0].ID
		r.command[len(r.command)-1] = old
		r.restart(syscall.SIGTERM)
		got, err := r.send(t.Context(), "/orders/ship", id, nil)
		if r.count("ship") > 0 || !strings.Contains(got, "run the newer build") {
			t.Errorf("the order gets %s, %v, and the receivers have seen %q", got, err, r.printed())
		}
	})
}

func TestUndoAndLooseEndOutlastRelease050(t *testing.T) { undoAndLooseEndOutlast(t, release050) }
func TestUndoAndLooseEndOutlastRelease060(t *testing.T) { undoAndLooseEndOutlast(t, release060) }

// The release rewrites the record of one order, and only reads that of the other.
func undoAndLooseEndOutlast(t *testing.T, release string) {
	system.Test(t)
	p, old := userProgram{name: "undo"}, programOf(t, release)
	program := p.build(t, must(filepath.Abs("../..")), lab.Binary())
	t.Parallel()
	play(t, p, lab.Binary(), []string{program}, func(r *trial) {
		order := func(path, key, want string) {
			t.Helper()
			got, err := r.send(t.Context(), path, key, []string{"Idempotency-Key: " + key})
			if !strings.HasPrefix(got, want) {
				t.Fatalf("%q gets %s, %v, want %s", key, got, err, want)
			}
		}
		r.create("ship-fails")
		r.create("refund-fails")
		order("/refundable", "owed", "503")
		order("/final", "loose", "400")
		r.remove("ship-fails")
		for _, r.binary = range []string{old, lab.Binary()} {
			r.restart(syscall.SIGTERM)
			order("/refundable", "owed", "503")
			order("/final", "loose", "400")
			order("/final", "", "201")
		}
		if listed := r.messages("?state=unfinished"); len(listed) != 2 {
			t.Errorf("unfinished are %+v", listed)
		}
		r.remove("refund-fails")
		order("/refundable", "owed", "400")
		if r.count("refund owed") != 1 || r.count("ship owed") > 0 {
			t.Errorf("the receivers have seen %q", r.printed())
		}
		if listed := r.messages("?state=unfinished"); len(listed) != 2 { // both shipments have no known outcome
			t.Errorf("after the refund, unfinished are %+v", listed)
		}
		r.do("acknowledge")
		order("/final", "next", "201") // this commits the acknowledgement too
		if listed := r.messages("?state=unfinished"); len(listed) > 0 {
			t.Errorf("at the end, unfinished are %+v", listed)
		}
	})
}
