package units

import (
	"regexp"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// operator types commands on one machine.
type operator struct {
	*machine.Machine
	t *testing.T
}

// types runs a shell command that has to end as given and to print a pattern. It returns the pattern's last group.
func (o operator) types(succeeds bool, command, pattern string) string {
	o.t.Helper()
	out, err := o.Run("sh", "-ec", command)
	o.t.Logf("%s# %s\n%s", o.Name(), command, out)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if (err == nil) != succeeds || found == nil {
		o.t.Fatalf("that ended with %v; want success: %v, and %q", err, succeeds, pattern)
	}
	return found[len(found)-1]
}

func (o operator) awaits(command string) {
	o.t.Helper()
	lab.Wait(o.t, command+" on "+o.Name(), 2*soon, func() bool {
		_, err := o.Run("sh", "-ec", command)
		return err == nil
	})
}

// TestLeaveBesideOthers leaves on a machine that has a second cluster, and a unit that wants the service.
func TestLeaveBesideOthers(t *testing.T) {
	t.Parallel()
	const (
		ok, fails = true, false
		service   = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target default.target\n"
		mail      = "/etc/interlok-ha/mail"
	)
	a := operator{newCluster(t, 1).Machines[0], t}
	peers := " --peers " + a.Addr() + "," + a.Addr() + "1," + a.Addr() + "2"
	a.Write("/etc/systemd/system/shop.service", service)
	a.Write("/etc/systemd/system/exporter.service", "[Unit]\nWants=shop.service\n"+service)
	a.types(ok, "rm /etc/interlok-ha/*; systemctl enable shop exporter", "")
	a.types(ok, "interlok-ha init --cluster shop --unit shop --set 'failover.fence.command=/bin/sh /opt/later.sh'"+
		peers, "note: .*later.sh")
	a.types(ok, "echo true >/opt/later.sh; interlok-ha init --cluster mail --port 2720 --dir "+mail+peers, "")
	a.awaits("interlok-ha promote --force --yes")
	a.Write("/root/template.sed", lab.Do(t, "../..", "cat", "packaging/template.sed"))
	a.types(ok, "sed -f /root/template.sed $(systemctl show -P FragmentPath interlok-ha) "+
		">/usr/lib/systemd/system/interlok-ha@.service", "")
	a.types(ok, "systemctl stop interlok-ha; systemctl start interlok-ha@mail; interlok-ha status --cluster mail", "")

	a.types(ok, a.types(fails, "interlok-ha leave --yes", `(?s)exporter.service would start.*, or run (.*?);`), "")
	a.types(fails, "interlok-ha leave --yes", "^interlok-ha: the instance of this machine does not answer")
	purge := a.types(ok, "interlok-ha leave --yes --force", `key and state: (.*)`)
	a.types(fails, "interlok-ha leave --yes --purge", "(?s)has left.*this with --force")
	a.types(ok, purge+" --yes", "")
	a.types(fails, "interlok-ha is-master", "(?s)has left its first cluster.*--cluster mail")
	a.types(ok, "interlok-ha leave --yes --purge --dir "+mail, "")
	a.types(ok, "ls -A /etc/interlok-ha", "^$")
}

// TestLeave starts over after a wrong init, lets machines leave and return, and takes the cluster apart. It runs each
// command that a message advises.
func TestLeave(t *testing.T) {
	t.Parallel()
	const (
		ok, fails = true, false
		green     = "interlok-ha status --exit-code"
		state     = "systemctl show -P ActiveState shop; systemctl show -P UnitFileState shop"
		files     = "find /etc/interlok-ha /var/lib/interlok-ha /etc/systemd/system /etc/polkit-1 -mindepth 1 " +
			"-path '*interlok*' | sort; cat /etc/default/interlok-ha; stat -c %a /etc/default/interlok-ha"
	)
	c := newCluster(t, 3)
	c.each(func(m *machine.Machine) {
		m.Write("/etc/systemd/system/shop.service",
			"[Service]\nStateDirectory=shop\nExecStart=/bin/sleep infinity\nExecStartPre=/bin/test ! -e /run/broken\n"+
				"[Install]\nWantedBy=multi-user.target\n")
		m.Write("/etc/systemd/system/interlok-ha.service.d/mine.conf", "[Service]\nNice=0\n")
		m.Write("/etc/default/interlok-ha", "MINE=1\n")
		m.Do("sh", "-ec", "rm /etc/interlok-ha/*; mkdir -p /var/lib/interlok-ha/other; systemctl enable shop")
	})
	a, b, w := operator{c.Machines[0], t}, operator{c.Machines[1], t}, operator{c.Machines[2], t}
	asBefore := "^" + regexp.QuoteMeta(a.Do("sh", "-c", files)) + "$"
	found := "interlok-ha init --set failover.delay=600ms --peers " + a.Addr() + "," + b.Addr() + "," + w.Addr()
	floating := a.Addr() + "00"
	right := found + " --cluster shop --unit shop --address " + floating

	a.types(fails, found+" --cluster shop --unit shpo", "shpo")
	a.types(ok, files, asBefore)
	a.types(ok, found+" --cluster wrong -- /bin/sleep 99", "")
	a.types(ok, "echo y | "+a.types(fails, right, `afresh, run (.*?),`), "")
	a.types(ok, files, asBefore)

	a.types(ok, right+"/24@lo", "announced on lo, but its network is on eth0")
	a.types(fails, "interlok-ha doctor", `warn +address .*announced on lo`)
	a.types(ok, "interlok-ha leave --purge --yes", "")

	w.Do("ip", "addr", "add", floating+"/32", "dev", "eth0")
	token := a.types(ok, right, `(?s)/var/lib/shop are not replicated.*answers for the floating.*wrote.*(ilha1-\S+)`)
	join := "echo " + token + " | interlok-ha join"
	w.types(ok, join+" --witness", "")
	a.awaits("interlok-ha is-master")
	a.types(fails, "interlok-ha leave --yes", "loses its majority")
	b.types(ok, join, "/var/lib/shop")
	b.awaits("interlok-ha status | grep 'answers for a floating address'")
	a.types(fails, "interlok-ha doctor", `(?s)warn +data .*/var/lib/shop.*FAIL +address-in-use .*`+floating)
	w.Do("ip", "addr", "del", floating+"/32", "dev", "eth0")
	a.awaits(green)

	// The master stays while the service fails on its successor.
	b.Do("touch", "/run/broken")
	a.types(fails, "interlok-ha leave --yes", "stays a member.*failed to start on m2")
	a.awaits("systemctl is-active shop")
	b.types(ok, "rm /run/broken; interlok-ha resume", "")
	lab.Wait(t, "b can take over", soon, func() bool { return hasSuccessor(a.Machine) })

	// The master leaves and returns.
	a.types(fails, "interlok-ha leave </dev/null", "Go on")
	purge := a.types(ok, "interlok-ha leave --yes", `(?s)handed over to m2.*key and state: (.*)`)
	a.types(ok, state, "^inactive\ndisabled$")
	b.awaits("systemctl is-active shop; ! interlok-ha members ls | grep m1")
	b.types(fails, "interlok-ha leave --yes", "loses its majority")
	a.types(fails, join, "was removed(?s).*"+purge)
	a.types(ok, purge+" --yes", "")
	a.types(ok, files, asBefore)
	a.types(ok, purge, "nothing to change")
	a.types(ok, "echo "+b.types(ok, "interlok-ha init", `ilha1-\S+`)+" | interlok-ha join", "")
	a.awaits(green)

	// Its package is removed, and the user changes their mind.
	a.Write("/root/prerm", lab.Do(t, "../..", "cat", "packaging/preremove.sh"))
	a.Write("/usr/lib/systemd/system/interlok-ha@.service", "[Install]\nWantedBy=multi-user.target\n")
	unblock := a.types(ok, "sh /root/prerm remove", `(?s)shop.service cannot start.*(rm [^\n]*)`)
	a.types(ok, a.types(fails, "interlok-ha leave --yes", `hint: (.*?),`), "")
	a.types(ok, "systemctl stop interlok-ha; "+unblock+"; systemctl start shop; systemctl is-active shop", "")
	b.awaits(a.types(ok, "interlok-ha leave --purge --force --yes", `interlok-ha members rm m1`))
	a.types(ok, files, asBefore)

	w.types(ok, "interlok-ha leave --purge --force --yes", "")
	start := b.types(ok, "interlok-ha leave --purge --force --yes", `this machine alone: (.*)`)
	b.types(ok, state, "^inactive\nenabled$")
	b.types(ok, start+"; "+state, "^active\nenabled$")
	b.types(ok, files, asBefore)
}
