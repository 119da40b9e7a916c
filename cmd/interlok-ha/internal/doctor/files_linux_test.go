package doctor

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// These tests show how the place, the owner and the mode of a file change the result.

func TestDiskMustBeWritableLastingAndQuick(t *testing.T) {
	p := runningMachine(t)
	p.Settings = &config.Settings{Election: config.Election{Delay: time.Nanosecond, Retries: 1}}
	places := map[string]string{"/dev/null/state": "cannot be written: open", folderInMemory(t): "is in memory"}
	if dir := t.TempDir(); !inMemory(dir) {
		places[dir] = "which delays takeovers"
	}

	for dir, want := range places {
		p.Settings.StateDir = dir
		wantChecks(t, checksOf(p.checkDisk), want)
	}
	if inMemory("/proc") {
		t.Error("/proc is taken for a tmpfs")
	}
}

// ownedFolder returns a new folder that all users can reach.
func ownedFolder(t *testing.T, uid, gid int, mode os.FileMode) string {
	dir := t.TempDir()
	err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chown(dir, uid, gid), os.Chmod(dir, mode))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func idsOfNobody(t *testing.T) (uid, gid int) {
	account, err := user.Lookup("nobody")
	if os.Geteuid() != 0 || err != nil {
		t.Skip("this needs root and the user nobody")
	}
	uid, _ = strconv.Atoi(account.Uid)
	gid, _ = strconv.Atoi(account.Gid)
	return uid, gid
}

func TestSecretMayBelongToRootAndTheGroupOfTheService(t *testing.T) {
	_, group := idsOfNobody(t)
	for _, c := range []struct {
		user     string
		uid, gid int
		mode     os.FileMode
		failures int
	}{
		{"nobody", 0, group, 0o640, 0},
		{"nobody", 0, 54321, 0o640, 0},
		{"nobody", 0, group, 0o600, 1},
		{"nobody", 0, 0, 0o640, 1},
		{"nobody", 12345, group, 0o640, 1},
		{"no-such-user", 0, 0, 0o600, 0},
	} {
		var cs Checks
		p := runningMachine(t)
		p.Service = map[string]string{"User": c.user, "SupplementaryGroups": "54321"}
		p.checkSecrets(t.Context(), &cs)
		p.checkOwner(t.Context(), &cs, "key", ownedFolder(t, c.uid, c.gid, c.mode))
		if cs.Failed() != c.failures {
			t.Errorf("checks with %+v = %+v, want %d failures", c, cs, c.failures)
		}
	}
}

func TestServiceMustBeAbleToRunItsScripts(t *testing.T) {
	idsOfNobody(t)
	script := filepath.Join(ownedFolder(t, 0, 0, 0o755), "notify.sh")
	if err := os.WriteFile(script, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	p := runningMachine(t, "failover.notify.command="+script)
	p.Service = map[string]string{"User": "nobody", "PrivateTmp": "no", "ActiveState": "inactive"}
	wantChecks(t, p.ExamineStart(t.Context())) // Something else has started the instance, perhaps as root.

	p.Service["ActiveState"] = "active"
	wantChecks(t, p.ExamineStart(t.Context()), "who may not run")

	if err := os.Chmod(script, 0o755); err != nil {
		t.Fatal(err)
	}
	wantChecks(t, p.ExamineStart(t.Context()))
}

func TestScriptsAreFoundFromTheFolderOfTheService(t *testing.T) {
	for _, c := range []struct{ state, dir, script, want string }{
		{"active", "/srv/shop", "./check.sh", "/srv/shop/check.sh"},
		{"active", "!/srv/shop", "bin/check.sh", "/srv/shop/bin/check.sh"},
		{"active", "", "./check.sh", "/check.sh"},
		{"active", "/srv/shop", "curl", "curl"},
		{"active", "/srv/shop", "/bin/true", "/bin/true"},
		{"inactive", "/srv/shop", "./check.sh", "./check.sh"},
	} {
		p := runningMachine(t, "failover.health.command="+c.script)
		p.Service = map[string]string{"ActiveState": c.state, "WorkingDirectory": c.dir}
		p.LocateScripts()
		if got := p.Settings.Health.Command[0]; got != c.want {
			t.Errorf("the script with %+v = %q", c, got)
		}
	}
}

func TestRefusedStateDirectoryNamesTheUser(t *testing.T) {
	nobody, _ := idsOfNobody(t)
	service := map[string]string{"User": "nobody"}
	for name, c := range map[string]struct {
		machine Machine
		owner   int
		mode    os.FileMode
		want    []string
	}{
		"all may write":         {Machine{}, 0, 0o777, []string{"failed state: a start would be refused:"}},
		"the instance runs":     {Machine{Status: &admin.Status{}}, 0, 0o777, []string{"failed state"}},
		"another user has it":   {Machine{}, nobody, 0o777, []string{"warning state: a start as root"}},
		"that user's one hangs": {Machine{StatusError: errors.New("timeout")}, nobody, 0o777, nil},
		"the service may not":   {Machine{Service: service}, 0, 0o755, []string{"for the service's user nobody"}},
	} {
		t.Run(name, func(t *testing.T) {
			c.machine.Settings = &config.Settings{StateDir: ownedFolder(t, c.owner, 0, c.mode)}
			wantChecks(t, checksOf(c.machine.checkState), c.want...)
		})
	}
}

func TestWhichStartCorrectsTheOwner(t *testing.T) {
	idsOfNobody(t)
	defer func(was string) { serviceStateHome = was }(serviceStateHome)
	serviceStateHome = ownedFolder(t, 0, 0, 0o755)
	settings := &config.Settings{StateDir: filepath.Join(serviceStateHome, "interlok-ha", "a")}

	for _, c := range []struct {
		service map[string]string
		want    bool
	}{
		{nil, false},
		{map[string]string{"Id": "interlok-ha@shop.service"}, false},
		{map[string]string{"Id": "interlok-ha.service", "User": "nobody"}, true},
		{map[string]string{"StateDirectory": "interlok-ha"}, true},
		{map[string]string{"StateDirectory": ".", "Group": "root"}, false},
		{map[string]string{"StateDirectory": ".", "Group": "root", "User": "nobody"}, true},
		{map[string]string{"StateDirectory": ".", "User": "no-such-user"}, true},
	} {
		p := Machine{Settings: settings, Service: c.service}
		if got := p.startCorrectsOwners(); got != c.want {
			t.Errorf("startCorrectsOwners with %v = %t, want %t", c.service, got, c.want)
		}
		wantChecks(t, checksOf(p.checkState))
	}
}

func TestRootsDefaultStateDirectorySaysNothingAboutTheService(t *testing.T) {
	idsOfNobody(t)
	p := runningMachine(t)
	p.Settings.StateDir = filepath.Join(ownedFolder(t, 0, 0, 0o755), "state")
	p.Service = map[string]string{"User": "nobody", "ActiveState": "active", "ProtectSystem": "strict"}
	wantChecks(t, checksOf(p.checkState))
}

// folderInMemory returns a new folder on a tmpfs.
func folderInMemory(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "doctor")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestChecksOfAUserOtherThanRoot(t *testing.T) {
	nobody, _ := idsOfNobody(t)
	faults := config.Faults{{Wrong: os.ErrPermission.Error()}, {Wrong: "is odd", Instead: "use 2"}}
	exposed := Machine{Settings: &config.Settings{StateDir: ownedFolder(t, nobody, 0, 0o777)}}
	elsewhere := runningMachine(t, "failover.state.dir="+filepath.Join(ownedFolder(t, 0, 0, 0o755), "state"))

	var cs Checks
	setup.AsUserOf(map[string]string{"User": "nobody"}, func() {
		cs = Unreadable(faults, shell.Target{})
		exposed.checkState(&cs)
		elsewhere.checkState(&cs) // Another user may run this instance, so nothing is reported.
	})
	wantChecks(t, cs, "run doctor as root", "use 2", "failed state: a start would be refused:")
}

func TestLockOfAStoppedInstanceDoesNotHideAReadOnlyDirectory(t *testing.T) {
	p := runningMachine(t, "failover.state.dir="+t.TempDir())
	p.Status = nil
	p.Service = map[string]string{"ProtectSystem": "strict"}

	dir := p.Settings.StateDir
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "lock"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	wantChecks(t, checksOf(p.checkState), "ReadWritePaths=")
}

func TestStartDoesNotCorrectAFileInPlaceOfTheStateDirectory(t *testing.T) {
	idsOfNobody(t)
	defer func(was string) { serviceStateHome = was }(serviceStateHome)
	serviceStateHome = t.TempDir()
	file := filepath.Join(serviceStateHome, "interlok-ha")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	p := Machine{Settings: &config.Settings{StateDir: file}, Service: map[string]string{"Id": "interlok-ha.service"}}
	wantChecks(t, checksOf(p.checkState), "failed state")
}
