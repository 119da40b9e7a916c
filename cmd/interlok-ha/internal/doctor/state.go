package doctor

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// serviceStateHome is where the services of the package keep their state. It is a variable for the tests.
var serviceStateHome = "/var/lib"

// checkState finds a state directory for which a start would be refused: the instance's own, or one beside it. That
// depends on the user, so it looks as the user of the service, if there is one.
func (p Patient) checkState(cs *Checks) {
	nearest := nearestExisting(p.Settings.StateDir)
	runs := p.Status != nil || p.StatusError != nil
	if runs && p.Service["ActiveState"] != "active" { // something else has started it, perhaps as another user
		p.Service = nil
	}
	owner, _ := ownerOf(nearest)
	mayBeOtherUser := p.Service == nil && os.Geteuid() == 0 && owner != "0"
	if runs && (nearest != p.Settings.StateDir || mayBeOtherUser) { // it runs under another name, or as another user
		return
	}
	var err error
	setup.AsUserOf(p.Service, func() { err = instance.CheckState(p.Settings) })
	switch {
	case err == nil, errors.Is(err, fs.ErrPermission) && p.startCorrectsOwners():
	case mayBeOtherUser:
		cs.add(Warning, "state", "if the instance has another user, run doctor as that one",
			"a start as root would be refused: %v", err)
	case p.Service["User"] != "":
		cs.add(Failed, "state", "", "a start would be refused for the service's user %s: %v", p.Service["User"], err)
	default:
		cs.add(Failed, "state", "", "a start would be refused: %v", err)
	}
}

// startCorrectsOwners reports whether the service gives the state directories to its user when it starts.
// interlok-ha.service always does. For a StateDirectory=, systemd does so only if its top has another user or group.
func (p Patient) startCorrectsOwners() bool {
	isBelow := func(top string) bool { return strings.HasPrefix(p.Settings.StateDir+"/", top+"/") }
	for name := range strings.FieldsSeq(p.Service["StateDirectory"]) { // a drop-in may add some for the command
		if top := filepath.Join(serviceStateHome, name); isBelow(top) {
			return !p.belongsToService(top)
		}
	}
	isTemplate := strings.Contains(p.Service["Id"], "@")
	return p.Service != nil && !isTemplate && isBelow(filepath.Join(serviceStateHome, "interlok-ha"))
}

// belongsToService reports whether a file has both the user and the group of the service.
func (p Patient) belongsToService(path string) bool {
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
