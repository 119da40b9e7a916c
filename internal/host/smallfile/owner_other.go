//go:build !unix

package smallfile

import "io/fs"

// Owner always reports the owner as unknown, because non-Unix systems such as Windows use access control
// lists instead.
func Owner(fs.FileInfo) (uid, gid int, known bool) { return 0, 0, false }
