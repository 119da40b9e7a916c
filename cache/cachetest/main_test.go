package cachetest

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/cache/internal/fsync"
)

func TestMain(m *testing.M) {
	fsync.Intercept = syncOnVolume
	goleak.VerifyTestMain(m)
}
