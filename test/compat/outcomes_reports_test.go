//go:build linux

package compat

import (
	"syscall"
	"testing"
)

func TestOutcomesOfWovenSteps(t *testing.T) {
	compareOutcomes(t, userProgram{name: "woven", woven: true}, func(r *trial) {
		r.do("cache", "put", "customer-7", "credit=100")
		r.post("/orders/o-1/customer-7", "")
		r.awaitEnd("o-1")
	})
}

func TestOutcomesOfWrappedSteps(t *testing.T) {
	compareOutcomes(t, userProgram{name: "wrapped"}, sendInvoices)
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
