//go:build linux

package compat

import "testing"

func TestOutcomesOfKafkaOffsets(t *testing.T) {
	p := userProgram{name: "offsets", since: release050, modules: []string{"profiler/franz"}}
	compareOutcomes(t, p, func(r *trial) { r.await("its metadata is", 1) })
}

func TestOutcomesOfASharedNATSConnection(t *testing.T) {
	p := userProgram{name: "connection", since: release060, modules: []string{"test/adapters"}}
	compareOutcomes(t, p, func(*trial) {})
}
