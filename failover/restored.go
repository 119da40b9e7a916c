package failover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// restoredFile contains election.State.Restored and a checksum.
const restoredFile = "restored"

// SaveRestored writes the first election state of a directory into which a backup was restored. epoch is the epoch of
// the restored log.
func SaveRestored(dir string, epoch uint64) error {
	first := newSlot(1, &election.State{MaxEpoch: epoch, Reigned: epoch, Solo: true})
	return errors.Join(
		write(filepath.Join(dir, restoredFile), pack(epoch)),
		write((&Store{dir: dir}).slot(first.Counter), pack(first)))
}

// RestoringDir is the folder in a state directory that has the files of an unfinished restore.
const RestoringDir = "restoring"

// checkRestored returns an error if a restore into dir has not finished. The instance would otherwise found an empty
// cluster in place of the restored one.
func checkRestored(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, RestoringDir)); err == nil {
		return fmt.Errorf("a restore into %s has not finished; if it was interrupted, remove that directory, "+
			"and restore again", dir)
	}
	return nil
}

// loadRestored returns the epoch that a restore has given to the log in this directory, or 0 if there was no restore.
func (s *Store) loadRestored() (epoch uint64) {
	b, _, _ := smallfile.Read(filepath.Join(s.dir, restoredFile)) // most directories have no such file
	unpack(b, &epoch)
	return epoch
}
