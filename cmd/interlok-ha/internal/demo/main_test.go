package demo

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/test/leaks"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.Gossip()...) }
