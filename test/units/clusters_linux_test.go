package units

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// The machine's first cluster is orders, and its second one is mail.
func TestSetupBesideAnotherCluster(t *testing.T) {
	_, m := alone(t)
	m.Write("/run/template.sed", lab.Do(t, "../..", "cat", "packaging/template.sed"))
	m.Write("/etc/interlok-ha/mail/bootstrap.properties",
		"failover.cluster=mail\nfailover.interface=lo\nfailover.workload.stop.timeout=10m\n")
	m.Write(unitFolder+"mail.target", "[Unit]\nWants=store.service\n")
	m.Do("sh", "-ec", "cd /usr/lib/systemd/system; sed -f /run/template.sed interlok-ha.service >interlok-ha@.service")
	m.Do("ln", "-s", "web.service", unitFolder+"www.service")

	const (
		setup   = "interlok-ha unit setup "
		forMail = "unit setup --instance interlok-ha@mail.service"
		dropIns = unitFolder + "interlok-ha@mail.service.d/"
	)
	o := operator{t: t, Machine: m}
	o.types(false, setup+"--cluster mial web", `no cluster "mial"`)
	o.types(false, setup+"--cluster mail --instance interlok-ha web", "leave out")
	o.types(true, setup+"--cluster mail www mail.target", "warning: .*"+forMail)
	m.Do("systemctl", "enable", "interlok-ha@mail")

	// A unit is also recognised by another alias, as a part of a group, and without its own drop-in.
	o.types(false, setup+"web", forMail+" web.service")
	o.types(false, setup+"--cluster orders store", forMail+" store.service")
	o.types(false, "interlok-ha unit remove --cluster orders www", "belongs to the cluster of interlok-ha@mail")
	m.Do("rm", unitFolder+"web.service.d/interlok-ha.conf")
	advised := o.types(false, setup+"www mail.target", "interlok-ha "+forMail+".*")
	o.types(true, advised, "changed "+unitFolder+"web.service.d")

	// After a move the former cluster has no trace of the unit, and keeps what its other units need.
	o.types(true, setup+"--instance interlok-ha.service web", "covered")
	o.types(false, "grep -rE 'www|web' "+dropIns+" || ls /etc/polkit-1/rules.d | grep www", "^$")
	o.types(true, "cat "+dropIns+"*", "unit stop mail.target\nTimeoutStopSec=")

	// A cluster whose settings were deleted has no service to protect.
	m.Do("rm", "-r", "/etc/interlok-ha/mail")
	o.types(true, setup+"mail.target; test ! -e "+dropIns, "covered")
	o.types(true, "interlok-ha unit remove --cluster orders web", "changed")
}

// An operator has tried out the systemd unit "web" in a cluster named "trial". The operator now runs init to set up the
// real cluster with the same unit.
func TestInitBesideATrialCluster(t *testing.T) {
	_, m := alone(t)
	m.Write("/run/template.sed", lab.Do(t, "../..", "cat", "packaging/template.sed"))
	m.Do("sh", "-ec", "cd /usr/lib/systemd/system; sed -f /run/template.sed interlok-ha.service >interlok-ha@.service")
	m.Do("sh", "-ec", "rm /etc/interlok-ha/*")
	m.Write("/etc/interlok-ha/trial/bootstrap.properties",
		"failover.cluster=trial\nfailover.interface=lo\nfailover.port=2720\nfailover.workload.unit=web\n")

	const prepare = "interlok-ha unit setup --instance interlok-ha@trial web"
	found := "interlok-ha init --cluster web --unit web --peers " + m.Addr() + "," + m.Addr() + "1," + m.Addr() + "2"
	o := operator{t: t, Machine: m}

	// While the trial cluster runs or is enabled, init refuses to take the unit web from it. The operator first has to
	// run the command that init prints as a hint.
	o.types(true, prepare+"; systemctl start interlok-ha@trial", "covered")
	o.types(false, found, "belongs to the cluster of interlok-ha@trial")
	m.Do("sh", "-ec", "systemctl stop interlok-ha@trial; systemctl enable interlok-ha@trial")
	o.types(true, o.types(false, found, "hint: .*(interlok-ha unit .*)"), "changed")
	o.types(true, found, "runs, and starts at boot")

	m.Do("sh", "-ec", "systemctl stop interlok-ha; systemctl disable interlok-ha@trial")
	o.types(true, prepare, "covered")
	o.types(true, found, "note: web.service was taken from the cluster of interlok-ha@trial")
}
