package failover

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// Check returns the error with which [Named.Open] would refuse a directory that exists: the instance's own, or the one
// that it would take over. It changes nothing on the disk. It does not report that the instance's own directory is in
// use, nor that it cannot be created.
func (d Named) Check() error {
	if err := d.checkHome(); err != nil {
		return err
	}

	// At the first start with a cluster id, Open would move the directory that was used without one, so check that.
	if old := d.withoutID(); d.mayMigrate() {
		if _, err := os.Stat(old.Dir); err != nil || readHome(old.Dir).cluster != "" {
			return nil //nolint:nilerr // there is nothing to move
		}
		return old.Check()
	}

	dir := d.Dir
	switch _, err := os.Lstat(dir); {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("cannot reach the state directory: %w; let the user that runs interlok-ha enter the "+
			"directories above it, or choose another with failover.state.dir", err)
	case errors.Is(err, fs.ErrNotExist):
		// Without a directory of its own, an instance that is named after its host may take over that of an earlier
		// name.
		if !d.ByHost {
			return nil
		}
		_, o, err := takeOver(d.otherStateDirs(), time.Now(), checkInherit)
		if o.From == "" {
			return err
		}
		dir = filepath.Join(filepath.Dir(dir), o.From)
	}

	if err := checkUsable(dir); err != nil {
		return err
	}

	lock := filepath.Join(dir, "lock")
	if _, err := os.Lstat(lock); err != nil { // a start would create it
		lock = dir
	}
	if err := checkWritable(lock); err != nil {
		return withOwnerRemedy(fmt.Errorf("cannot lock the state directory: %w", err))
	}

	_, err := (&Store{dir: dir}).load()
	return err
}

// checkInherit is a dry run of [Named.inherit]. It returns the same error, but changes nothing, and never returns a
// lock.
func checkInherit(dir string, _ time.Duration) (*os.File, error) {
	lock := filepath.Join(dir, "lock")
	if err := cmp.Or(errors.Join(checkDir(dir), checkFiles(dir)), checkWritable(lock)); err != nil {
		return nil, err
	}
	if statedir.IsInUse(dir) {
		return nil, ErrRunning
	}
	return nil, checkWritable(filepath.Dir(dir))
}
