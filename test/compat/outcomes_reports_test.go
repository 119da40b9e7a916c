//go:build linux

package compat

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// abandonAndRepeat sends a request whose caller leaves while the handler waits for the stock, and then repeats it.
func abandonAndRepeat(r *trial, path, id string) {
	r.create("no-stock")
	leave := r.postAndLeave(path, "", "Message-Id: "+id)
	r.await("waiting "+id, 1)
	leave()
	r.awaitEnd(id)
	r.remove("no-stock")
	r.post(path, "", "Message-Id: "+id)
}

func TestOutcomesOfWovenSteps(t *testing.T) {
	compareOutcomes(t, userProgram{name: "woven", woven: true, needsNewInstance: true}, func(r *trial) {
		r.do("cache", "put", "customer-7", "credit=100")
		r.post("/orders/o-1/customer-7", "")
		r.awaitEnd("o-1")
	})
}

func TestOutcomesOfWrappedSteps(t *testing.T) {
	compareOutcomes(t, userProgram{name: "wrapped", needsNewInstance: true}, sendInvoices)
}

// UPGRADE(0.13.0): An instance of that release lacks the calls for Do and Wrap.
func TestWrappedStepsDoNotRunUnderTheReleasesInstance(t *testing.T) {
	command := userProgram{name: "wrapped"}.command(t, must(filepath.Abs("../..")), lab.Binary())
	r := newTrial(t, releasedProgram(t), command)
	r.start()

	r.post("/invoices", "", "Message-Id: o-1")
	r.instance.WaitLog("upgrade the instance first", 1, time.Minute)
	if r.count("store") > 0 || strings.Contains(r.notes[0], ": 200 ") {
		t.Errorf("the program has printed %q and answered %q, want a refusal", r.printed(), r.notes)
	}
}

// UPGRADE(0.13.0): A program that was built with httphook.Handler runs under today's instance.
func TestOutcomesOfTheReleasesHandler(t *testing.T) {
	compareOutcomes(t, userProgram{name: "handler", onlyReleased: true}, func(r *trial) {
		abandonAndRepeat(r, "/bookings", "b-1")
		abandonAndRepeat(r, "/confirmations", "c-1")
		sendInvoices(r)
	})
}

// sendInvoices places orders whose producers have ids of their own.
func sendInvoices(r *trial) {
	r.do("cache", "put", "invoice-o-3", "draft")
	r.do("cache", "put", "invoice-o-4", "draft")
	r.create("no-store")
	r.post("/invoices", "", "Message-Id: o-3")
	r.remove("no-store")
	r.post("/invoices", "", "Message-Id: o-4")

	r.post("/invoices", "", "Message-Id: o-1")
	r.create("no-mail")
	r.post("/invoices", "", "Message-Id: o-2")
	r.remove("no-mail")
	r.post("/invoices", "", "Message-Id: o-2")
	r.awaitEnd("invoice-o-1", "invoice-o-2")
	r.post("/newsletters?count=4", "", "Message-Id: n-1")
	r.awaitEnd("n-1-0", "n-1-1", "n-1-2", "n-1-3")

	r.restart(syscall.SIGTERM)
	r.post("/invoices", "", "Message-Id: o-1")
}
