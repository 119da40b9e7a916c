//go:build unix

package statedir

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// IsInUse reports whether an instance has locked a state directory.
func IsInUse(stateDir string) bool {
	f, err := os.OpenFile(filepath.Join(stateDir, "lock"), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	return smallfile.IsLocked(f)
}
