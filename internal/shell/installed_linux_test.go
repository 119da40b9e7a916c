package shell_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/shell"
	"github.com/interlok-ha/interlok-ha/internal/shell/shelltest"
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
