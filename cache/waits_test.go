package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// mostlyWaits runs a test beside others that spend their time waiting. It does not if the system tests run too,
// because those that run in parallel count the goroutines and the memory of the whole process.
func mostlyWaits(t *testing.T) {
	t.Helper()
	if !system.Wanted() {
		t.Parallel()
	}
}
