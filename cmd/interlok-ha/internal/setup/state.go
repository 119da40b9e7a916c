package setup

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// userSource returns the source from which to load settings as an instance would that the present user starts. The user
// matters, because the default state directory depends on it.
func (m *Machine) userSource() config.Source {
	host, _ := os.Hostname() // an error leaves host empty, and config.Load reports that it needs a name
	src := config.Source{Hostname: host, Root: os.Geteuid() == 0, Check: true}
	if !m.Starts { // the service of the package does not inherit the settings in this environment
		src.Environ = m.environ
	}
	return src
}

// loadAsUser loads the file of settings as an instance of the present user would.
func (m *Machine) loadAsUser() (*config.Settings, error) {
	src := m.userSource()
	src.File = m.File
	return config.Load(src)
}

func hasHadTerm(stateDir string) bool { return failover.Named{Dir: stateDir}.KnowsTerm() }

// checkNotRemoved refuses to set up a machine whose state directory records that the machine was removed from the
// cluster.
func (m *Machine) checkNotRemoved() error {
	s, err := m.loadAsUser()
	if err != nil || !wasRemoved(s) {
		return nil //nolint:nilerr // after an error the machine is not set up
	}
	return conflict("to make it a member again, run "+shell.Plain(purgeCommand(m.File))+", and then join",
		"this machine was removed from the cluster")
}

// wasRemoved reports whether the state directory records that this machine was removed from its cluster for good.
func wasRemoved(s *config.Settings) bool {
	own := failover.Named{Dir: s.StateDir}.Member(s.Cluster)
	isOwn := func(r statedir.Removal) bool { return r.Final && r.ID == own }
	return slices.ContainsFunc(statedir.ReadList(s.StateDir).Removals, isOwn)
}

// CreateState creates the state directory of a new member. Without one, the instance might adopt the directory of an
// earlier cluster of the same name. On the machine of init, for which first is true, it also leaves the file that lets
// the instance become the first master before all peers run.
//
// It does nothing for a join token of 0.2.0, which has no cluster id, because the machine may already have the state of
// that cluster.
func (m *Machine) CreateState(first bool) {
	if !m.isNew || (!first && m.plan.ID == "") {
		return
	}

	s, err := m.loadAsUser()
	if err != nil {
		return
	}

	// Nothing is created if init may have made the files for another machine, or if join was given a state directory of
	// its own. If join may have made them for another machine, the folder above the state directory must exist already.
	isDefault := s.Shown(keyStateDir).Origin == "default"
	_, parentErr := os.Stat(filepath.Dir(s.StateDir))
	switch {
	case first && !m.isMember(), !first && !isDefault, !m.isMember() && parentErr != nil:
		return
	}

	if err := m.prepareState(s, first); err != nil && first {
		m.note("the first master is elected once all machines of --peers run, because init cannot prepare the state "+
			"directory: %v", err)
	}
}

// isMember reports whether the files are surely for this machine, and not made here for another one.
func (m *Machine) isMember() bool {
	return m.isAmongPeers || m.Starts || m.loaded.Cache.Advertise.Host != ""
}

// prepareState creates the state directory, and gives it to the user of the instance. If root runs this without the
// package, that user may be unknown, and the directory is then only reserved. If founds is true, it also records that
// this instance may become the first master of the cluster before all peers run.
func (m *Machine) prepareState(s *config.Settings, founds bool) error {
	dir := s.StateDir
	isDefault := s.Shown(keyStateDir).Origin == "default"
	_, missing := os.Stat(filepath.Dir(dir))
	if userIsUnknown := m.owner == nil && os.Geteuid() == 0; userIsUnknown && missing != nil {
		if !isDefault {
			return missing
		}
		if founds {
			m.note("if the instance runs as another user or in a container, the first master may need all machines " +
				"of --peers")
		}
		return cmp.Or(makeOwnDir(filepath.Dir(filepath.Dir(dir)), 0, 0), statedir.Reserve(dir, s.Name, founds))
	}

	uid, gid, err := m.stateOwner(dir)
	if err == nil {
		err = makeOwnDir(dir, uid, gid)
	}
	if err == nil && isDefault && m.isMember() {
		statedir.Label(dir, s.Name)
	}
	if err == nil && founds {
		err = smallfile.ReplacePublic(statedir.Founder(dir), "")
	}
	return err
}

// stateOwner returns the user and group for a new state directory: those of the package's service, or else those of
// the nearest directory that exists.
func (m *Machine) stateOwner(dir string) (uid, gid int, _ error) {
	if m.owner != nil {
		uid, _ = strconv.Atoi(m.owner.Uid)
		gid, _ = strconv.Atoi(m.owner.Gid)
		return uid, gid, nil
	}

	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return m.stateOwner(filepath.Dir(dir))
	}
	if err != nil {
		return 0, 0, err
	}

	// A directory of root that others may write to, such as /tmp, does not show who will run the instance.
	uid, gid, _ = smallfile.Owner(info)
	if uid == 0 && os.Geteuid() == 0 && info.Mode().Perm()&0o022 != 0 {
		return 0, 0, errors.New("several users share " + dir + ", and it is not known which one runs the instance")
	}
	return uid, gid, nil
}

// makeOwnDir creates dir and its missing parents, and gives them to a user. The exception is /var/lib/interlok-ha,
// which has the directories of all clusters. It stays with root, and everyone may enter it, because their instances may
// run as different users.
func makeOwnDir(dir string, uid, gid int) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeOwnDir(filepath.Dir(dir), uid, gid); err != nil {
		return err
	}
	if err := cmp.Or(os.Mkdir(dir, 0o700), smallfile.SyncDir(filepath.Dir(dir))); err != nil {
		return err
	}
	if dir == "/var/lib/interlok-ha" {
		return os.Chmod(dir, 0o755) //nolint:gosec // each cluster has a closed folder in it
	}
	return giveTo(dir, uid, gid)
}

// giveTo changes the owner of a file. It does nothing unless this process runs as root.
func giveTo(path string, uid, gid int) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Lchown(path, uid, gid)
}
