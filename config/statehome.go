package config

import (
	"cmp"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
)

// stateHome returns the folder for state that must outlive a restart.
func (l *loader) stateHome() string {
	environ := l.src.Environ
	if l.src.Root {
		return "/var/lib"
	}
	// The XDG Base Directory Specification says that a relative path must be ignored.
	if dir := userdir.Lookup(environ, "XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return dir
	}
	_, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	isKnownUser := err == nil || runtime.GOOS == "windows"
	isForeign := func(dir string) bool { return l.src.Home != nil && notOwnHome(dir, isKnownUser, userdir.CanCreate) }
	for _, home := range []string{"HOME", "USERPROFILE"} {
		if dir := userdir.Lookup(environ, home); filepath.IsAbs(dir) && !isForeign(dir) {
			return filepath.Join(dir, ".local", "state")
		}
	}
	if l.src.Home == nil {
		l.fault("default", "failover.state.dir", complain(
			"set HOME, or write failover.state.dir=FOLDER", "there is no home directory to keep it in"))
		return ""
	}
	dir, lasts := l.src.Home()
	switch {
	case lasts:
	case l.s.Election.Quorum > 0:
		l.fault("default", "failover.state.dir", complain(
			"write failover.state.dir = FOLDER, with a folder that outlives a restart of the machine; if this "+
				"instance has run before, first move its state there",
			"there is no home directory, and a quorum is not safe with votes in the temporary folder %s",
			filepath.Join(dir, "interlok-ha", l.s.Cluster, cmp.Or(l.s.ClusterID, l.s.Name))))
	default:
		l.warn("failover.state.dir",
			"there is no home directory; the state in %s may not outlive a restart of the machine", dir)
	}
	return dir
}

// notOwnHome reports whether $HOME should be ignored. That is the case if it is not writable, and either it
// is "/" or the user is missing from the system's user database. Both are common in containers.
//
// Any other unwritable home may just not be mounted yet. Then failing to start is safer than starting without
// the saved state.
func notOwnHome(home string, known bool, canCreate func(dir string) bool) bool {
	isLikeContainer := !known || home == "/"
	return isLikeContainer && !canCreate(home) && !canCreate(filepath.Join(home, ".local", "state"))
}

// Home returns a folder for persistent state when $HOME is missing or unusable. It prefers the home directory
// from the system's user database, and falls back to a folder in the temporary directory. The second result
// reports whether the folder survives a reboot.
//
// Anyone can create folders in the temporary directory, so callers must check the folder's owner.
func Home() (dir string, lasts bool) {
	uid := os.Geteuid()
	home := ""
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		home = u.HomeDir
	}
	return homeOr(home, uid, os.TempDir(), userdir.CanCreate)
}

func homeOr(home string, uid int, tempDir string, canCreate func(dir string) bool) (dir string, lasts bool) {
	if filepath.IsAbs(home) && canCreate(home) {
		return filepath.Join(home, ".local", "state"), true
	}
	return userdir.Temp(uid, tempDir), false
}
