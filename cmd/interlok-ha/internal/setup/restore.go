package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// restoredEpoch returns the epoch, the number of a term, with which a cluster goes on from a backup. It must be above
// all epochs that were used after the backup, by the original cluster or by one that was restored earlier. Those are
// unknown, so the present time in microseconds is used, which grows faster than the epochs of any cluster. In case the
// clock is wrong, the result is at least ten million above the backup's epoch, which leaves room for nine forced
// promotions.
func restoredEpoch(backup uint64, now time.Time) uint64 {
	return max(backup+10_000_000, uint64(max(0, now.UnixMicro())))
}

// Settings returns the settings that [Machine.Write] has written.
func (m *Machine) Settings() (*config.Settings, error) { return m.loadAsUser() }

// Restore fills the state directory of the settings s from a backup. The directory must be unused, and stays so if the
// backup cannot be read. file is the path of the settings, and service has the properties of interlok-ha.service.
func Restore(b *cache.BackupReader, s *config.Settings, file string, service map[string]string) error {
	if err := checkRestore(b, s); err != nil {
		return err
	}

	m := &Machine{File: file, service: service}
	m.findOwner()
	uid, gid, err := m.stateOwner(s.StateDir)
	if err == nil {
		err = makeOwnDir(s.StateDir, uid, gid)
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w; create it for the user of the instance", s.StateDir, err)
	}

	// The files are first written to a folder of their own. Only one restore can create it, and no instance starts
	// while it exists.
	stage := filepath.Join(s.StateDir, failover.RestoringDir)
	if err := os.Mkdir(stage, 0o700); err != nil {
		return err
	}
	if err := writeState(b, s, stage); err != nil {
		defer removeIfEmpty(s)
		return errors.Join(err, os.RemoveAll(stage))
	}
	return moveToParent(stage, uid, gid)
}

// UndoRestore empties the state directory after a successful [Restore], unless an instance has used it since.
func (m *Machine) UndoRestore() {
	s, err := m.Settings()
	if err != nil {
		return
	}
	if files, _ := stateFiles(s.StateDir); !slices.Contains(files, "lock") {
		for _, name := range files {
			_ = os.Remove(filepath.Join(s.StateDir, name))
		}
	}
	removeIfEmpty(s)
}

// removeIfEmpty removes the state directory if it is empty and has the default path. That path contains the cluster's
// id, and the next init makes a new id, so nothing would use the directory again.
func removeIfEmpty(s *config.Settings) {
	if s.Shown(keyStateDir).Origin == "default" {
		_ = os.Remove(s.StateDir)
	}
}

// stateFiles returns the names of the files in a state directory, apart from those that an unused one may have too: the
// file that init leaves, and lost+found.
func stateFiles(dir string) (names []string, _ error) {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, f := range files {
		if f.Name() != statedir.Founder("") && f.Name() != "lost+found" {
			names = append(names, f.Name())
		}
	}
	return names, err
}

// checkRestore returns an error if the settings do not fit the backup, or the state directory is already used.
func checkRestore(b *cache.BackupReader, s *config.Settings) error {
	switch {
	case !s.Election.Candidate || !s.Cache.Copy:
		return conflict("restore on the machine of init", "this machine cannot become master")
	case !s.Cache.Persist:
		return conflict("set failover.cache.persist = true", "these settings keep no cache on disk")
	case s.Generation < b.Generation:
		if err := b.Verify(); err != nil {
			return err
		}
		return conflict(fmt.Sprintf("set failover.cluster.generation=%d on all machines, as init --set does",
			b.Generation), "the backup is of a later generation, so fencing tokens would go back")
	}

	files, err := stateFiles(s.StateDir)
	if len(files) > 0 {
		return conflict("a backup is restored into a new cluster: stop all instances, and move the state "+
			"directory of each to another place", "%s has state already, such as %s", s.StateDir, files[0])
	}
	return err
}

// writeState writes the cache of a backup to dir, with an epoch above all that were used before.
func writeState(b *cache.BackupReader, s *config.Settings, dir string) error {
	epoch := restoredEpoch(b.Pos.Epoch, time.Now())
	cfg := cache.Config{Dir: dir, Cluster: s.Cluster, MaxBytes: s.Cache.MaxBytes, RingBytes: s.Cache.RingBytes}
	if err := b.Restore(cfg, epoch); err != nil {
		return err
	}
	return failover.SaveRestored(dir, epoch)
}

// moveToParent gives the files of dir to a user, moves them to the parent directory, and removes dir.
func moveToParent(dir string, uid, gid int) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		from := filepath.Join(dir, f.Name())
		err = errors.Join(err, giveTo(from, uid, gid), os.Rename(from, filepath.Join(dir, "..", f.Name())))
	}
	if err == nil {
		err = os.Remove(dir)
	}

	return cmp.Or(err, smallfile.SyncDir(filepath.Dir(dir)))
}
