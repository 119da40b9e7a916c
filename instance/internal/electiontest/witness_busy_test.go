package electiontest

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

// TestBusyStore has a database whose writes take a second. The master's lease lasts for one write, and not for two.
func TestBusyStore(t *testing.T) {
	const cluster = "delay 800ms; quorum 2; store true; node a position=1; node b; 0s start all; 12s store busy; "
	seeds := effort.Count(1, 10)

	t.Run("the slave returns", func(t *testing.T) {
		playStory(t, seeds, cluster+"25s stop b; 32s start b; 50s expect master a; 50s expect promotions 1")
	})
	t.Run("the slave is cut off", func(t *testing.T) {
		playStory(t, seeds, cluster+"25s cut a=b; 60s expect master a; 60s expect promotions 1")
	})
	t.Run("the master fails when the slave returns", func(t *testing.T) {
		// A slave that is cut off from all voters would wait half a minute.
		for _, crash := range []string{"32s", "33s", "36s"} {
			story := fmt.Sprintf("%s25s stop b; 32s start b; %s crash a; 44s expect master b", cluster, crash)
			playStory(t, effort.Count(1, 5), story)
		}
	})
}
