package cache

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestMain(m *testing.M) {
	if !system.Wanted() {
		system.WaitTogether()
	}
	m.Run()
}
