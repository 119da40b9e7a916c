//go:build windows

package failover

import (
	"fmt"
	"os"
	"time"
)

const noFollow = 0

// lockDir only opens the lock file. Locking is not implemented on Windows, so nothing stops two processes
// from using the same state directory.
func lockDir(name string, _ time.Duration) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the state directory: %w", err)
	}
	return f, nil
}

// checkWritable returns nil, because only a write would show that on Windows.
func checkWritable(string) error { return nil }
