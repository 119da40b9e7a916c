package smallfile

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
)

// Replace gives a file new content, which only its owner may read. After a crash the file has either the old content
// or the new, and once Replace has returned nil it has the new. Two calls for one file must not overlap.
func Replace(name string, content []byte) error {
	part := name + ".new"
	_ = os.Remove(part) // a crash may have left it
	f, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(content)
	if err = cmp.Or(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(part, name)
	}
	if err != nil {
		_ = os.Remove(part)
		return err
	}

	if runtime.GOOS == "windows" { // it refuses to sync a directory
		return nil
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}
