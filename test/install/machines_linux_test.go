package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

func TestMain(m *testing.M) {
	lab.PollSlowly()
	os.Exit(lab.Main(m, false, lab.SweepNamespaces))
}

// onMachines does what docs/setup.md says with the deb in dir, on three machines in a cloud. A second cluster
// runs under another user, and whichever starts first, both keep their state.
func onMachines(t *testing.T, dir string) {
	t.Helper()
	debs, _ := filepath.Glob(filepath.Join(dir, "*.deb"))
	deb, all := read(t, debs[0]), machine.New(t, 3).Machines
	for _, m := range all {
		m.Boot()
		m.Do("sh", "-ec", fmt.Sprintf(cloud, m.Number))
		m.Write("/root/interlok-ha.deb", deb)
		m.Do("rm", "-f", "/var/lib/man-db/auto-update") // otherwise dpkg spends seconds on indexing manual pages
		m.Do("dpkg", "--force-unsafe-io", "-i", "/root/interlok-ha.deb")
		if out, _ := m.Run("pgrep", "-u", "interlok-ha"); out != "" {
			t.Errorf("installed, and it runs: %s", out)
		}
	}
	a, b, w := all[0], all[1], all[2]
	threeCommands(t, a, b, w)

	const second = " --dir /etc/interlok-ha/orders"
	printed := a.Do("sh", "-c", "interlok-ha init --cluster orders --port 2720 --peers "+
		a.Addr()+","+b.Addr()+","+w.Addr()+second)
	for m, join := range map[*machine.Machine]string{a: "join", b: "join", w: "join --witness"} {
		m.Write("/root/token", printed)
		admit(m, m.Do("sh", "-c", "interlok-ha </root/token "+join+second))
		m.Do("sh", "-c", "useradd --system other && chown other /etc/interlok-ha/orders/key")
		m.Write("/srv/orders", `while n=$((n+1)); do
			interlok-ha cache put "$INTERLOK_HA_TOKEN-$n" x && echo "done: $INTERLOK_HA_TOKEN-$n"; sleep 0.1; done`)
		m.Write("/etc/default/interlok-ha-orders", `ARGS="-- /bin/sh /srv/orders"`)
		m.Write("/etc/systemd/system/interlok-ha@.service.d/user.conf", "[Service]\nUser=other\n")
		m.Do("systemctl", "daemon-reload")
		m.Do("systemctl", "enable", "--now", "interlok-ha@orders")
	}
	for _, cluster := range []string{"orders", "web"} {
		lab.Wait(t, cluster+" has a master, a slave and no problem", time.Minute, func() bool {
			one, _ := a.Run("interlok-ha", "is-master", "--cluster", cluster)
			other, _ := b.Run("setpriv", "--reuid=nobody", "--clear-groups", // as cron jobs do
				"interlok-ha", "is-master", "--cluster", cluster)
			_, err := b.Run("interlok-ha", "status", "--cluster", cluster, "--exit-code")
			return (one+other == "masterslave" || one+other == "slavemaster") && err == nil
		})
	}
	if got := w.Do("interlok-ha", "status", "-o", "json"); !strings.Contains(got, `"cluster": "web"`) {
		t.Errorf("a subcommand does not address the first cluster:\n%s", got)
	}
	for _, unit := range []string{"interlok-ha", "interlok-ha@orders"} {
		w.Do("systemctl", "reload", unit)
		lab.Wait(t, unit+" has read its keys again", time.Minute, func() bool {
			return strings.Contains(w.Do("journalctl", "-u", unit, "-o", "cat"), "Reloaded the keys")
		})
		w.Do("systemctl", "restart", unit)
	}
	owners := w.Do("stat", "-c", "%U", "/var/lib/interlok-ha/web/m3", "/var/lib/interlok-ha/orders/m3")
	if owners != "interlok-ha\nother" {
		t.Errorf("the state belongs to %q", owners)
	}

	upgrade(t, a, b)
	upgrade(t, b, a)
	said, orders := "", 0
	for _, m := range all {
		said += m.Do("journalctl", "-u", "interlok-ha@orders", "-o", "cat") + "\n"
	}
	kept := a.Do("interlok-ha", "cache", "export", "--cluster", "orders") // after that, since orders go on
	for line := range strings.Lines(said) {
		if order, done := strings.CutPrefix(strings.TrimSpace(line), "done: "); done {
			if orders++; !strings.Contains(kept, `"`+order+`"`) {
				t.Errorf("%s was done, and is lost", order)
			}
		}
	}
	if orders == 0 {
		t.Error("no order was done")
	}

	a = nginxFailsOver(t, a, b, w)
	key := a.Do("cat", "/etc/interlok-ha/key")
	a.Do("interlok-ha", "leave", "--purge", "--yes", "--force", "--dir", "/etc/interlok-ha/orders")
	a.Do("sh", "-ec", "test ! -e /etc/interlok-ha/orders; test ! -e /var/lib/interlok-ha/orders; interlok-ha is-master")
	if said := a.Do("dpkg", "--remove", "interlok-ha"); !strings.Contains(said, "nginx.service cannot start") {
		t.Errorf("the removal does not name the blocked unit:\n%s", said)
	}
	if out, _ := a.Run("pgrep", "-f", "/srv/|nginx"); out != "" {
		t.Errorf("removed, and a command runs: %s", out)
	}
	if got := a.Do("cat", "/etc/interlok-ha/key"); got != key {
		t.Errorf("the key is now %q", got)
	}
}

// upgrade installs the package on m while orders come in, and restarts the instance, as
// docs/upgrade.md says.
func upgrade(t *testing.T, m, other *machine.Machine) {
	t.Helper()
	before := m.Do("systemctl", "show", "-P", "MainPID", "interlok-ha@orders")
	m.Do("dpkg", "--force-unsafe-io", "-i", "/root/interlok-ha.deb")
	if after := m.Do("systemctl", "show", "-P", "MainPID", "interlok-ha@orders"); after != before {
		t.Errorf("the installation restarted the instance on %s", m.Name())
	}
	m.Do("systemctl", "restart", "interlok-ha@orders")
	lab.Wait(t, m.Name()+" is a slave again", time.Minute, func() bool {
		role, _ := m.Run("interlok-ha", "is-master", "--cluster", "orders")
		_, err := other.Run("interlok-ha", "status", "--cluster", "orders", "--exit-code")
		return role == "slave" && err == nil
	})
}
