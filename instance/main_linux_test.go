package instance

import (
	"os"
	"os/signal"
	"testing"
)

func TestMain(m *testing.M) {
	signal.Reset()
	os.Exit(m.Run())
}
