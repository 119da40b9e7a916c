package units

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// The job only stands for a unit that it pulls in. That unit runs in the slice of the service, and delivers until it is
// refused. If it were spared like the service, the stop would wait for the whole job timeout.
func TestUnitThatAJobPullsInIsRefused(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	c, m := alone(t, "failover.workload.unit=web;nightly.timer", "failover.workload.job.timeout=1h")
	m.Write("/usr/local/bin/invoices", buildProgram(t, deliversUntilRefused))
	m.Write(unitFolder+"nightly.timer", "[Timer]\nOnActiveSec=1\nAccuracySec=1ms\n")
	m.Write(unitFolder+"nightly.service",
		"[Unit]\nRequires=invoices.service\nAfter=invoices.service\n[Service]\nType=oneshot\nExecStart=/bin/true\n")
	m.Write(unitFolder+"invoices.service",
		"[Service]\nType=oneshot\nExecStart=/bin/sh -c '/usr/local/bin/invoices; touch /run/refused'\n")
	m.Do("sh", "-ec", "chmod 755 /usr/local/bin/invoices; "+
		"interlok-ha unit setup web nightly.timer; systemctl start interlok-ha")
	c.until(m, "test -e /run/sent; grep running /var/lib/interlok-ha/*/*/jobs")

	m.Do("systemctl", "stop", "--no-block", "interlok-ha")
	c.until(m, "test -e /run/refused")
	c.until(m, "test $(systemctl is-active interlok-ha) = inactive")
}
