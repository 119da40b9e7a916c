package instance

import (
	"os"
	"os/signal"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	signal.Reset()
	if !system.Wanted() {
		system.WaitTogether()
	}
	os.Exit(m.Run())
}
