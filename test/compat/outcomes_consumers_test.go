//go:build linux

package compat

import "testing"

func TestOutcomesOfKafkaOffsets(t *testing.T) {
	p := userProgram{name: "offsets", since: release050, modules: []string{"profiler/franz"}}
	compareOutcomes(t, p, func(r *trial) { r.await("its metadata is", 1) })
}
