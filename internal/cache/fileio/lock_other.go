//go:build !unix

package fileio

import "os"

// Lock locks nothing on this system.
func Lock(string) (*os.File, error) { return nil, nil }
