//go:build linux

package compat

import (
	"syscall"
	"testing"
)

func TestOutcomesOfTheReadmeSample(t *testing.T) {
	compareOutcomes(t, userProgram{name: "readme"}, func(r *trial) {
		r.await("shipping o-17", 1)
		r.create("without-arguments")
		r.restart(syscall.SIGKILL)
		r.await("shipping o-17", 2)
		r.create("carrier-is-open")
		r.awaitEnd("o-17")

		r.remove("without-arguments")
		r.restart(syscall.SIGTERM)
		r.await("o-17 has ended", 1)
	})
}

func TestOutcomesOfTheHTTPSample(t *testing.T) {
	compareOutcomes(t, userProgram{name: "http"}, func(r *trial) {
		order := func(key, item string) { r.post("/orders", item, "Account: ann", "Idempotency-Key: "+key) }
		order("o-1", "kettle")
		order("o-1", "kettle")
		order("o-1", "spoon")
		order("o-2", "")
		order("o-5", "piano")
		order("", "kettle")
		r.post("/orders", "kettle", "Idempotency-Key: o-1")

		r.create("carrier-fails-once")
		order("o-3", "cup")
		order("o-3", "cup")

		r.create("slow-carrier")
		defer r.postAndLeave("/orders", "pot", "Account: ann", "Idempotency-Key: o-4")()
		r.await("shipping pot", 1)
		order("o-4", "pot")
		r.restart(syscall.SIGKILL)
		r.remove("slow-carrier")
		order("o-4", "pot")
		order("o-1", "kettle")
	})
}

func TestOutcomesOfTheKafkaSample(t *testing.T) {
	consumer := userProgram{name: "kafka", modules: []string{"profiler/franz"}}
	compareOutcomes(t, consumer, func(r *trial) {
		r.post("/records", "kettle")
		r.post("/records", "")
		r.awaitEnd("orders/0/1")
		r.create("carrier-fails-once")
		r.post("/records", "cup")
		r.awaitEnd("orders/0/2")
	})
}

func TestOutcomesOfThePythonSample(t *testing.T) {
	compareOutcomes(t, userProgram{name: "workflow"}, func(r *trial) {
		r.do("messages", "start", "orders", "o-1", "1999")
		r.await("packing", 1)
		r.restart(syscall.SIGTERM)
		r.do("messages", "start", "orders", "o-1", "1999")
		r.do("messages", "send", "o-1", "packed")
		r.awaitEnd("o-1")
	})
}
