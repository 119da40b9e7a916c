package smallfile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// ReplaceWith gives a file the content that fill writes. After a crash the file has either the old content or the new,
// and once ReplaceWith has returned nil it has the new. Only its owner may read the file, unless fill changes its mode.
func ReplaceWith(name string, fill func(*os.File) error) error {
	if err := swapIn(name, func(part *os.File) error { return cmp.Or(fill(part), part.Sync()) }); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(name))
}

// ReplaceUnsynced is like [Replace], but does not wait for the disk. A reader sees either the old content or the new,
// but a power cut may leave the file empty.
func ReplaceUnsynced(name, text string) error {
	return swapIn(name, func(part *os.File) error {
		_, err := part.WriteString(text)
		return err
	})
}

// swapIn fills a temporary file beside the named one, and then renames it.
func swapIn(name string, fill func(*os.File) error) error {
	part, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*.new")
	if err != nil {
		return err
	}

	if err = cmp.Or(fill(part), part.Close()); err == nil {
		err = os.Rename(part.Name(), name)
	}
	if err != nil {
		_ = os.Remove(part.Name())
	}
	return err
}

// Replace is [ReplaceWith] for a file that only its owner may read.
func Replace(name string, content []byte) error {
	return ReplaceWith(name, func(f *os.File) error {
		_, err := f.Write(content)
		return err
	})
}

// ReplacePublic is [ReplaceWith] for a file that all users may read, whatever the umask is.
func ReplacePublic(name, text string) error {
	return ReplaceWith(name, func(f *os.File) error {
		_, err := f.WriteString(text)
		return cmp.Or(err, f.Chmod(0o644))
	})
}

// MakePublicDir creates a directory and its missing parents, so that all users may enter them, and they survive a power
// cut. It does not change a directory that exists.
func MakePublicDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}

	parent := filepath.Dir(dir)
	if err := MakePublicDir(parent); err != nil {
		return err
	}
	return cmp.Or(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755), SyncDir(parent))
}

// SyncDir makes the names in a directory survive a power cut. It does nothing where a directory cannot be synced.
// Given a regular file, it syncs that file's content in the same way.
func SyncDir(name string) error {
	if runtime.GOOS == "windows" {
		return nil
	}

	dir, err := os.Open(name)
	if err != nil {
		return err
	}

	err = dir.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return cmp.Or(err, dir.Close())
}
