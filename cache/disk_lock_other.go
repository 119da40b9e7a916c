//go:build !unix

package cache

import "os"

// lockFile locks nothing on this system.
func lockFile(string) (*os.File, error) { return nil, nil }
