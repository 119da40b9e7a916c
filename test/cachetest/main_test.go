package cachetest

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/internal/cache/fileio"
)

func TestMain(m *testing.M) {
	fileio.Intercept = func(f *os.File, sync func(*os.File) error) error {
		countSync(f)
		return syncOnVolume(f, sync)
	}
	goleak.VerifyTestMain(m)
}
