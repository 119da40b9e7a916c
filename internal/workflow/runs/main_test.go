package runs

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/tempdir"
)

func TestMain(m *testing.M) {
	defer tempdir.KeepInMemory()()
	m.Run()
}
