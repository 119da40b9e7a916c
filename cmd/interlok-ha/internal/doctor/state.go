package doctor

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/volume"
)

// serviceStateHome is where the services of the package keep their state. It is a variable for the tests.
var serviceStateHome = "/var/lib"

// checkState adds a check if the instance would refuse to start because of a state directory, either its own or another
// one in the same folder. The answer depends on the user, so it checks as the user of the systemd service, if there is
// one.
func (p Machine) checkState(cs *Checks) {
	nearest := volume.NearestExisting(p.Settings.StateDir)
	runs := p.Status != nil || p.StatusError != nil

	// If the settings name a directory that no running instance uses yet, the service must be able to create and write
	// it at its next start.
	isChosen := p.Settings.Shown("failover.state.dir").Origin != "default" // the default differs between users
	_, lockErr := os.Stat(filepath.Join(p.Settings.StateDir, "lock"))
	mayBeInUse := runs && !errors.Is(lockErr, fs.ErrNotExist) // otherwise it is the directory of the next start
	isNext := isChosen && !mayBeInUse

	if isNext && p.isReadOnlyForService() {
		remedy := "create it for the service's user, and add it to ReadWritePaths= with: " +
			shell.Plain(shell.Systemctl("edit", p.Service["Id"]))
		cs.add(Failed, "state", remedy, "%s is not among the places where the service may write", p.Settings.StateDir)
		return
	}

	// Without a service, the next start is assumed to be this user's, unless an instance runs that may be another's.
	if isNext || (!runs && p.Service == nil) {
		err := p.tryCreateState(nearest)
		mayBeForOtherUser := runs && p.Service == nil && errors.Is(err, fs.ErrPermission)
		if err != nil && !mayBeForOtherUser {
			who := "this user"
			if name := p.Service["User"]; name != "" {
				who = "the service's user " + name
			}
			cs.add(Failed, "state", "create it for that user, or choose another failover.state.dir",
				"%s cannot create %s: %v", who, p.Settings.StateDir, err)
			return
		}
	}

	owner, _ := ownerOf(nearest)
	mayBeOtherUser := p.Service == nil && os.Geteuid() == 0 && owner != "0"
	if runs && (nearest != p.Settings.StateDir || mayBeOtherUser) { // it runs under another name, or as another user
		return
	}

	var err error
	setup.AsUserOf(p.Service, func() { err = instance.CheckState(p.Settings) })
	isCorrectedAtStart := errors.Is(err, fs.ErrPermission) && p.startCorrectsOwners()
	if err == nil || isCorrectedAtStart {
		return
	}

	switch {
	case mayBeOtherUser:
		cs.add(Warning, "state", "if the instance has another user, run doctor as that one",
			"a start as root would be refused: %v", err)
	case p.Service["User"] != "":
		cs.add(Failed, "state", "", "a start would be refused for the service's user %s: %v", p.Service["User"], err)
	default:
		cs.add(Failed, "state", "", "a start would be refused: %v", err)
	}
}

// tryCreateState returns why the service's user could not create a missing state directory. nearest is the last
// directory on its path that exists.
func (p Machine) tryCreateState(nearest string) (err error) {
	if nearest == p.Settings.StateDir || p.startCorrectsOwners() {
		return nil
	}

	setup.AsUserOf(p.Service, func() {
		var trial string
		if trial, err = os.MkdirTemp(nearest, ".doctor-*"); err == nil {
			err = os.Remove(trial)
		}
	})
	return cmp.Or(errors.Unwrap(err), err) // The trial's name would confuse.
}

// isReadOnlyForService reports whether the unit protects all files, and names no exception for the state directory.
func (p Machine) isReadOnlyForService() bool {
	writable := strings.Fields(p.Service["ReadWritePaths"] + " " + p.Service["BindPaths"])
	for name := range strings.FieldsSeq(p.Service["StateDirectory"]) {
		writable = append(writable, filepath.Join(serviceStateHome, name))
	}

	return p.Service["ProtectSystem"] == "strict" && !slices.ContainsFunc(writable, func(entry string) bool {
		return slices.ContainsFunc(strings.Split(strings.TrimLeft(entry, "-+"), ":"), p.hasStateBelow)
	})
}

// hasStateBelow reports whether the state directory is top, or is inside it.
func (p Machine) hasStateBelow(top string) bool {
	return strings.HasPrefix(p.Settings.StateDir+"/", strings.TrimSuffix(top, "/")+"/")
}

// startCorrectsOwners reports whether starting the service makes its user the owner of the state directory and its
// files. interlok-ha.service does that at every start. For a directory named in StateDirectory=, systemd does it only
// if that directory itself has the wrong user or group.
func (p Machine) startCorrectsOwners() bool {
	for name := range strings.FieldsSeq(p.Service["StateDirectory"]) { // a drop-in may add some for the command
		if top := filepath.Join(serviceStateHome, name); p.hasStateBelow(top) {
			return !p.belongsToService(top)
		}
	}

	isTemplate := strings.Contains(p.Service["Id"], "@")
	return p.Service != nil && !isTemplate && p.hasStateBelow(filepath.Join(serviceStateHome, "interlok-ha"))
}

// belongsToService reports whether a file has both the user and the group of the service.
func (p Machine) belongsToService(path string) bool {
	account, err := user.Lookup(cmp.Or(p.Service["User"], "root"))
	if err != nil {
		return false
	}

	wantGroup := cmp.Or(p.Service["Group"], account.Gid)
	if group, err := user.LookupGroup(wantGroup); err == nil {
		wantGroup = group.Gid
	}

	uid, gid := ownerOf(path)
	return uid == account.Uid && gid == wantGroup
}

// ownerOf returns the ids of the user and the group to whom a file belongs. They are empty if it cannot be found.
func ownerOf(path string) (uid, gid string) {
	info, err := os.Stat(path)
	if err != nil {
		return "", ""
	}
	u, g, _ := smallfile.Owner(info)
	return strconv.Itoa(u), strconv.Itoa(g)
}
