package profiler

import (
	"maps"
	"testing"
)

// RestoreRegistryAfter removes the plugins that a test registers when it ends, so that the test can run again.
func RestoreRegistryAfter(t *testing.T) {
	registry.Lock()
	defer registry.Unlock()
	before := maps.Clone(registry.factories)

	t.Cleanup(func() {
		registry.Lock()
		defer registry.Unlock()
		registry.factories = before
	})
}
