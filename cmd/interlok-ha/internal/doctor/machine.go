package doctor

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/vip"
)

// checkDisk writes a file where the state directory is or will be, and removes it again.
func (p Patient) checkDisk(cs *Checks) {
	dir := p.Settings.StateDir
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir)
	}
	const other = "choose another failover.state.dir"
	took, err := timeWrite(dir)
	switch {
	case err != nil:
		cs.add(Failed, "disk", "make room or correct the owner, or "+other, "%s cannot be written: %v",
			p.Settings.StateDir, err)
	case inMemory(dir):
		cs.add(Warning, "disk", other, "%s is in memory, so a reboot loses votes and cache", p.Settings.StateDir)
	case took > p.Settings.Down()/4:
		cs.add(Warning, "disk", "raise failover.delay on all machines, or "+other,
			"a synced write to %s takes %v, which delays elections", dir, took.Round(time.Millisecond))
	default:
		cs.ok("disk", "a synced write to %s takes %v", dir, took.Round(100*time.Microsecond))
	}
}

func timeWrite(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, ".doctor-*")
	if err != nil {
		return 0, err
	}
	began := time.Now()
	_, err = f.Write(make([]byte, 4096))
	err = errors.Join(err, f.Sync())
	return time.Since(began), errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// checkOwner finds a key that root can read, but the user of the service cannot.
func (p Patient) checkOwner(cs *Checks) {
	name, file := p.Service["User"], p.Settings.KeyFile()
	account, err := user.Lookup(name)
	info, missing := os.Stat(file)
	if name == "" || err != nil || missing != nil {
		return
	}
	uid, gid, _ := smallfile.Owner(info)
	byGroup := uid == 0 && strconv.Itoa(gid) == account.Gid && info.Mode()&0o040 != 0
	if strconv.Itoa(uid) != account.Uid && !byGroup {
		cs.add(Failed, "key", fmt.Sprintf("run chown %s %s", name, file),
			"the service runs as %s, and %s belongs to another user", name, file)
	}
}

// checkAddresses checks the floating addresses with the capabilities of this process, as a start would.
func (p Patient) checkAddresses(cs *Checks) {
	list := p.Settings.Network.Addresses
	if _, err := vip.New(vip.Config{Addresses: list}); err != nil && p.Status == nil {
		cs.add(Failed, "address", "", "%v", err)
	} else {
		cs.ok("address", "this machine can hold %v", p.Settings.Shown("failover.address").Value)
	}
}
