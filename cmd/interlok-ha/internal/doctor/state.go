package doctor

import (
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
	mayBeOtherUser := p.Service == nil && os.Geteuid() == 0 && ownerOf(nearest) != "0"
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
	default:
		cs.add(Failed, "state", "", "a start would be refused: %v", err)
	}
}

// startCorrectsOwners reports whether the service gives the state directories to its user when it starts.
// interlok-ha.service always does. For a StateDirectory=, systemd does so only if its top has another owner.
func (p Patient) startCorrectsOwners() bool {
	top := filepath.Join(serviceStateHome, "interlok-ha")
	if own := p.Service["StateDirectory"]; own != "" {
		top = filepath.Join(serviceStateHome, own)
		if account, err := user.Lookup(p.Service["User"]); err == nil && ownerOf(top) == account.Uid {
			return false
		}
	}
	return p.Service != nil && strings.HasPrefix(p.Settings.StateDir+"/", top+"/")
}

// ownerOf returns the id of the user to whom a file belongs, or "" if it cannot be found.
func ownerOf(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	uid, _, _ := smallfile.Owner(info)
	return strconv.Itoa(uid)
}
