package shell_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell/shelltest"
)

func TestOnlyALaterClusterIsNamed(t *testing.T) {
	dir := shelltest.InstallFirst(t, "orders")
	if err := os.Mkdir(filepath.Join(dir, "orders"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		cluster, file, socket string
		isNamed               bool
	}{
		{cluster: "orders", file: "/etc/interlok-ha/bootstrap.properties"},
		{cluster: "orders", file: "/opt/orders.properties"},
		{cluster: "orders", file: "/etc/interlok-ha/conf/orders.properties"},
		{cluster: "orders", socket: "/run/interlok-ha/orders/a.sock"},
		{cluster: "dev", socket: "/run/interlok-ha/dev-524ddee821e0/socket"}, // --cluster would miss it.
		{cluster: "billing", file: "/etc/interlok-ha/billing/bootstrap.properties", isNamed: true},
		{cluster: "billing", file: "/etc/interlok-ha/billing.properties", isNamed: true},
		{cluster: "billing", file: "/opt/billing.properties", isNamed: true},
		{cluster: "billing", socket: "/run/interlok-ha/billing/a.sock", isNamed: true},
	} {
		want := "interlok-ha drain"
		if c.isNamed {
			want += " --cluster " + c.cluster
		}
		if got := shell.OfInstance(c.cluster, c.file, c.socket).Print(shell.Interlok("drain")); got != want {
			t.Errorf("command for %+v = %q, want %q", c, got, want)
		}
	}
}

func TestTheExampleOfThePackageIsNoFirstCluster(t *testing.T) {
	dir := shelltest.InstallFirst(t, "orders")
	if err := os.Remove(filepath.Join(dir, "key")); err != nil {
		t.Fatal(err)
	}

	if got := shell.TargetOf("billing", "/opt/billing.properties"); got != (shell.Target{}) {
		t.Errorf("target = %+v, want that of a first cluster", got)
	}
}

func TestNoCommandOfAClusterWithoutAnInstalledFileMeansTheFirst(t *testing.T) {
	shelltest.InstallFirst(t, "orders")
	program := shell.OfInstance("billing", "", "/run/interlok-ha/billing/a.sock")
	besideFirst := shell.TargetOf("billing", "/etc/interlok-ha/billing.properties")

	for _, c := range []struct {
		target  shell.Target
		command shell.Command
		want    string
	}{
		{program, shell.Interlok("leave --purge"), "interlok-ha leave --dir /etc/interlok-ha/billing --purge"},
		{besideFirst, shell.Interlok("leave --purge"), "interlok-ha leave --dir /etc/interlok-ha/billing --purge"},
		{program, shell.Interlok("doctor"), "interlok-ha doctor --cluster billing"},
		{program, shell.Interlok("witness init"), "interlok-ha witness init --cluster billing"},
		{program, shell.Interlok("unit setup", "a"), "interlok-ha unit setup --instance interlok-ha@billing.service a"},
		{program, shell.Service("reload"), "systemctl reload interlok-ha@billing"},
	} {
		if got := c.target.Print(c.command); got != c.want {
			t.Errorf("command for %+v = %q, want %q", c.target, got, c.want)
		}
	}
}

func TestAFolderForItsKeyDoesNotMakeTheOnlyClusterALaterOne(t *testing.T) {
	dir := shelltest.InstallFirst(t, "orders")
	if err := os.Remove(filepath.Join(dir, "key")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "shop"), 0o700); err != nil {
		t.Fatal(err)
	}

	if got := shell.Installed("shop"); got != (shell.Target{}) {
		t.Errorf("target = %+v, want that of a first cluster", got)
	}
}

// installLater writes a file of settings into a subfolder with the given mode.
func installLater(t *testing.T, dir, cluster string, mode os.FileMode) {
	t.Helper()
	folder := filepath.Join(dir, cluster)
	t.Cleanup(func() { _ = os.Chmod(folder, 0o700) })

	err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, shell.SettingsFile), nil, 0o600),
		os.Chmod(folder, mode))
	if err != nil {
		t.Fatal(err)
	}
}

func TestTargetsBesideAFirstCluster(t *testing.T) {
	dir := shelltest.InstallFirst(t, "orders")
	installLater(t, dir, "orders", 0o700)
	installLater(t, dir, "billing", 0o700)

	later := shell.Target{Cluster: "billing", File: "/etc/interlok-ha/billing/bootstrap.properties"}
	for name, c := range map[string]struct{ got, want shell.Target }{
		"an installed cluster":       {shell.Installed("billing"), later},
		"the first one with a copy":  {got: shell.Installed("orders")},
		"settings without a file":    {got: shell.TargetOf("billing", "")},
		"a new name for the first":   {got: shell.TargetOf("shop", "/etc/interlok-ha/bootstrap.properties")},
		"a socket in another folder": {got: shell.OfSocket("/srv/billing/a.sock")},
	} {
		if c.got != c.want {
			t.Errorf("target of %s = %+v, want %+v", name, c.got, c.want)
		}
	}
}

func TestClosedFolderIsTakenToHaveTheSettings(t *testing.T) {
	installLater(t, shelltest.InstallFirst(t, "orders"), "billing", 0)

	// Root may enter any folder, so this thread drops its capabilities. It stays locked, and ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}

	got := shell.Installed("billing")
	if want := "/etc/interlok-ha/billing/bootstrap.properties"; got.File != want {
		t.Errorf("target = %+v, want one with the file %s", got, want)
	}
}

func TestFileInADeletedFolderNamesNoCluster(t *testing.T) {
	shelltest.InstallFirst(t, "orders")
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}

	if got := shell.TargetOf("billing", shell.SettingsFile); got != (shell.Target{}) {
		t.Errorf("target = %+v, want none", got)
	}
}
