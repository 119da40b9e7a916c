//go:build linux

package compat

import (
	"strings"
	"syscall"
	"testing"
)

func TestOutcomesOfBatches(t *testing.T) {
	p := userProgram{name: "batch", since: release050, unordered: true}
	compareOutcomes(t, p, func(r *trial) {
		r.post("/long", "")
		r.post("/long", "")
		r.note("the status names the long batch: %v", strings.Contains(r.do("status"), `"long"`))

		// In each of these batches, an effect can end only after the stop's refusal of another row has returned.
		paths := []string{"/mutex", "/channel", "/group-mutex", "/group-channel"}
		r.create("down")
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
