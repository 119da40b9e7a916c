// Package socketdir creates temporary folders whose paths are short enough for Unix sockets.
package socketdir

import "os"

// maxPath is the length in bytes that the path of a Unix socket may have on every system. Linux allows 107.
const maxPath = 103

// Make creates a temporary folder like [os.MkdirTemp], and leaves room bytes for the rest of a socket's path. The
// folder is in /tmp if TMPDIR is too long for that, unless /tmp cannot be written. The caller removes it.
func Make(pattern string, room int) (string, error) {
	dir, err := os.MkdirTemp("", pattern)
	if err != nil || len(dir)+room <= maxPath {
		return dir, err
	}

	short, err := os.MkdirTemp("/tmp", pattern)
	if err != nil {
		return dir, nil //nolint:nilerr // the caller may need less room, and listening reports a path that is too long
	}

	_ = os.Remove(dir) // at worst an empty folder remains
	return short, nil
}
