package doctor

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The state directory of the host's former name is judged as the user of the service would find it, not as root does.
func TestFormerStateDirectory(t *testing.T) {
	account, err := user.Lookup("nobody")
	if os.Geteuid() != 0 || err != nil {
		t.Skip("this needs root and the user nobody")
	}
	nobody, _ := strconv.Atoi(account.Uid)
	service := map[string]string{
		"User": "nobody", "Group": "0", "StateDirectory": "app interlok-ha/default", "ActiveState": "active",
	}
	regrouping := map[string]string{"User": "nobody", "StateDirectory": "app interlok-ha/default"}
	chowning := map[string]string{"User": "nobody", "StateDirectory": "app"}
	defer func(was string) { serviceStateHome = was }(serviceStateHome)
	for name, tt := range map[string]struct {
		owner   int
		patient Machine
		want    Result
	}{
		"root has restored it":    {0, Machine{Service: service}, Failed},
		"it is the service's":     {nobody, Machine{Service: service}, ""},
		"the instance runs":       {0, Machine{Service: service, Status: &admin.Status{}}, ""},
		"the start corrects root": {0, Machine{Service: chowning}, ""},
		"systemd corrects groups": {0, Machine{Service: regrouping}, ""},
		"and a stranger":          {12345, Machine{Service: chowning}, ""},
		"it is another user's":    {nobody, Machine{}, ""},
	} {
		home := t.TempDir()
		serviceStateHome = home
		s, err := config.Load(config.Source{Hostname: "new", Environ: []string{"XDG_STATE_HOME=" + home}})
		if err != nil {
			t.Fatal(err)
		}
		above := filepath.Dir(s.StateDir)
		former, lock := filepath.Join(above, "old"), filepath.Join(above, "old", "lock")
		err = errors.Join(os.MkdirAll(former, 0o700), os.WriteFile(lock, nil, 0o600),
			os.Chown(former, tt.owner, -1), os.Chown(lock, tt.owner, -1))
		for dir := above; dir != filepath.Dir(home); dir = filepath.Dir(dir) {
			err = errors.Join(err, os.Chown(dir, nobody, -1))
		}
		if err = errors.Join(err, os.Chmod(filepath.Dir(home), 0o755)); err != nil {
			t.Fatal(err)
		}
		tt.patient.Settings = s
		cs := tt.patient.ExamineStart(t.Context())
		if got := append(cs, Check{})[0]; got.Result != tt.want {
			t.Errorf("%s: %+v, want %q", name, got, tt.want)
		}
	}
}

// A directory of root's that all may read cannot be locked by the service. That does not matter while the instance runs
// without the service.
func TestStateDirectoryOfRoot(t *testing.T) {
	if _, err := user.Lookup("nobody"); os.Geteuid() != 0 || err != nil {
		t.Skip("this needs root and the user nobody")
	}
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	service := map[string]string{"User": "nobody", "ActiveState": "inactive"}
	for status, want := range map[*admin.Status]int{nil: 1, {}: 0} {
		p := Machine{Settings: &config.Settings{StateDir: dir}, Service: service, Status: status}
		cs := p.ExamineStart(t.Context())
		if len(cs) != want || cs.Failed() != want {
			t.Errorf("running: %v, and the checks are %+v", status != nil, cs)
		}
	}
}

// The units of the package protect all files, so a state directory elsewhere needs an exception.
func TestStateDirectoryOutsideTheUnit(t *testing.T) {
	for _, tt := range []struct {
		property, value string
		failures        int
	}{
		{"ReadWritePaths", "-/var/lib/interlok-ha -/run/interlok-ha", 1},
		{"ReadWritePaths", "/nowhere/st", 1},
		{"ReadWritePaths", "-/var/lib/interlok-ha -/nowhere/", 0},
		{"BindPaths", "/data:/nowhere/state:rbind", 0},
		{"ProtectSystem", "full", 0},
	} {
		service := map[string]string{"ProtectSystem": "strict"}
		service[tt.property] = tt.value
		var cs Checks
		Machine{Settings: &config.Settings{StateDir: "/nowhere/state"}, Service: service}.checkState(&cs)
		if len(cs) != tt.failures || cs.Failed() != tt.failures {
			t.Errorf("%s=%s: %+v, want %d failures", tt.property, tt.value, cs, tt.failures)
		}
	}
}

// A new failover.state.dir is examined before the restart, while the instance still runs with the former one.
func TestStateDirectoryOfTheNextStart(t *testing.T) {
	if _, err := user.Lookup("nobody"); os.Geteuid() != 0 || err != nil {
		t.Skip("this needs root and the user nobody")
	}
	for name, tt := range map[string]struct {
		mode       os.FileMode // of the parent, which is root's
		protection string
		isInUse    bool
		want       Result
	}{
		"the unit protects it":      {0o777, "strict", false, Failed},
		"the user cannot create it": {0o755, "full", false, Failed},
		"the user can create it":    {0o777, "full", false, ""},
		"the instance uses it":      {0o777, "strict", true, ""},
	} {
		parent := t.TempDir()
		dir := filepath.Join(parent, "state")
		err := errors.Join(os.Chmod(filepath.Dir(parent), 0o755), os.Chmod(parent, tt.mode))
		if lock := filepath.Join(dir, "lock"); tt.isInUse {
			err = errors.Join(err, os.Mkdir(dir, 0o700), os.WriteFile(lock, nil, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		service := map[string]string{"User": "nobody", "ActiveState": "active", "ProtectSystem": tt.protection}
		if tt.isInUse {
			service["User"] = "root"
		}
		var cs Checks
		Machine{Settings: &config.Settings{StateDir: dir}, Service: service, Status: &admin.Status{}}.checkState(&cs)
		if got := append(cs, Check{})[0].Result; got != tt.want {
			t.Errorf("if %s, the checks are %+v, want %q", name, cs, tt.want)
		}
	}
}
