package units

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

const settingsFile = "/etc/interlok-ha/bootstrap.properties"

// saver is a service that makes the file /run/NAME.saved when it is stopped gracefully. It fails to start while
// /run/NAME.wrong exists.
const saver = `[Service]
Type=notify
NotifyAccess=all
ExecStartPre=/bin/sh -c 'rm -f /run/%N.saved; ! test -e /run/%N.wrong'
ExecStart=/bin/sh -c 'trap ": >/run/%N.saved; exit 0" TERM; systemd-notify --ready; sleep 1000 & wait'
KillMode=mixed
[Install]
WantedBy=multi-user.target
`

// alone returns a cluster of one machine with the savers store and web. Its instance is not started yet.
func alone(t *testing.T, settings ...string) (*cluster, *machine.Machine) {
	t.Parallel()
	c := newCluster(t, 1, append(settings, "failover.interface=lo")...)
	m := c.Machines[0]
	m.Write(unitFolder+"store.service", saver)
	m.Write(unitFolder+"web.service", saver)
	return c, m
}

// until waits until a script succeeds.
func (c *cluster) until(m *machine.Machine, script string) {
	c.t.Helper()
	lab.Wait(c.t, script, soon, func() bool {
		_, err := m.Run("sh", "-ec", script)
		return err == nil
	})
}

// obey runs the command that a message advises. The pattern finds it.
func (c *cluster) obey(m *machine.Machine, message, pattern string) {
	c.t.Helper()
	command := regexp.MustCompile(pattern).FindString(message)
	if command == "" {
		c.t.Fatalf("%s is not advised in: %v", pattern, message)
	}
	m.Do("sh", "-ec", command)
}

func list(m *machine.Machine, units string) {
	m.Do("sh", "-ec", `sed -i /workload.unit/d $0; echo "failover.workload.unit=$1" >>$0`, settingsFile, units)
}

// TestChangeUnits adds and removes a unit while the instance runs with the old list.
func TestChangeUnits(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web", "failover.workload.stop.timeout=60s")
	m.Do("sh", "-ec", "interlok-ha unit setup web; systemctl start store interlok-ha")
	c.awaitWork(m, "running")

	// A running unit moves to where a crash ends it, and stops gracefully with the term although it is not listed.
	next := m.Do("interlok-ha", "unit", "setup", "store")
	c.until(m, "systemctl show -P ControlGroup store | grep "+c.slice+"; systemctl is-active store")
	list(m, "web;store")
	for _, subcommand := range []string{"status", "doctor"} {
		out, _ := m.Run("interlok-ha", subcommand)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), "it differs in failover.workload.unit") {
			t.Errorf("%s does not name the edit:\n%s", subcommand, out)
		}
	}
	m.Do("sh", "-ec", "systemctl stop interlok-ha; test -e /run/store.saved")
	c.obey(m, next, `systemctl restart \S+`)
	c.awaitWork(m, "running")

	// A removal is undone without a restart.
	m.Do("interlok-ha", "unit", "remove", "store")
	c.awaitProblem(m, admin.ProblemUnit, "store.service is not prepared")
	m.Do("interlok-ha", "unit", "setup", "store")
	c.until(m, "systemctl is-active store")
	c.awaitWork(m, "running")

	// A unit that is removed first stops gracefully. When it runs again, the refusal of its stop skips no other.
	next = m.Do("interlok-ha", "unit", "remove", "store")
	m.Do("sh", "-ec", "test -e /run/store.saved; systemctl start store")
	c.obey(m, next, `systemctl disable \S+`)
	c.awaitProblem(m, admin.ProblemUnit, "store.service is not prepared")
	m.Do("sh", "-ec", "systemctl show -P InvocationID web >/run/old; systemctl kill -s KILL web") // it still recovers
	c.until(m, "systemctl show -P InvocationID web | grep -vf /run/old; systemctl is-active web")
	m.Do("sh", "-c", "echo failover.retries=many >>"+settingsFile)
	status := statusOf(m)
	m.Do("sed", "-i", "/=many/d", settingsFile)
	check := regexp.MustCompile(`interlok-ha config check [\w/.-]+`).FindString(findings.Whole(status.Advice...))
	if out, err := m.Run("sh", "-c", check); err == nil || !strings.Contains(out, "it is not prepared") {
		t.Errorf("the advised %q ends with %v and prints %s, want an error for store.service", check, err, out)
	}
	m.Do("sh", "-ec", "systemctl stop interlok-ha; test -e /run/web.saved; systemctl is-active store")

	// What the instance's unit needs does not leave with the first unit.
	c.obey(m, findings.Whole(status.Problems...), `interlok-ha unit setup [\w. ]+`)
	m.Do("interlok-ha", "unit", "remove", "web")
	if got := m.Do("systemctl", "show", "-P", "TimeoutStopUSec", "interlok-ha"); !strings.HasPrefix(got, "2min") {
		t.Errorf("the instance has %s to stop", got)
	}
}

// TestPauses lets a unit fail, and then a health check that could never pass on a slave.
func TestPauses(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web;store", "failover.workload.restart.limit=1",
		"failover.workload.restart.delay=100", "failover.workload.restart.window=600",
		"failover.health.on=master", "failover.health.interval=200",
		"failover.health.command=sh -c 'systemctl is-active web && test ! -e /run/sick'")
	m.Do("sh", "-ec", "interlok-ha unit setup web store; touch /run/store.wrong; systemctl start interlok-ha")
	recoverFrom := func(reason string) {
		c.awaitProblem(m, admin.ProblemNoMaster, "it pauses: "+reason)
		m.Do("rm", "-f", "/run/store.wrong", "/run/sick")
		c.obey(m, findings.Whole(statusOf(m).Problems...), "interlok-ha resume")
		lab.Wait(t, "the service works", soon, func() bool {
			s := statusOf(m).Service
			return s != nil && s.State == admin.ServiceWorks
		})
	}
	c.awaitProblem(m, admin.ProblemNoMaster, "journalctl -u store")
	c.obey(m, findings.Whole(statusOf(m).Problems...), `journalctl -u store\.service`)
	recoverFrom("store.service has failed")
	m.Do("touch", "/run/sick")
	c.awaitProblem(m, admin.ProblemStandby, "cannot take over: the health check has failed")
	m.Do("rm", "/run/sick")
	c.awaitWork(m, "running") // without a successor the pause is short
}

// TestTimerJob stops the instance while a job runs that needs another unit.
func TestTimerJob(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=store;job.timer", "failover.workload.stop.timeout=5s")
	m.Write(unitFolder+"job.timer", "[Timer]\nOnCalendar=2199-01-01\n")
	m.Write(unitFolder+"job.service", "[Service]\nType=oneshot\nExecStart=/bin/sh -ec '"+
		"while ! interlok-ha status | grep -q stop.job.service || test -e /run/slow; "+
		"do test ! -e /run/quick || exit 0; "+
		"sleep 0.3; done; sleep 0.3; systemctl is-active store; touch /run/done'\n")
	m.Do("sh", "-ec", "interlok-ha unit setup store job.timer; systemctl start interlok-ha")
	interrupt := func(by func()) {
		c.awaitWork(m, "running")
		m.Do("sh", "-ec", "rm -f /run/quick; systemctl start --no-block job")
		c.until(m, "grep running /var/lib/interlok-ha/*/*/jobs")
		by()
		m.Do("systemctl", "restart", "interlok-ha")
		c.awaitWork(m, "running")
	}
	stop := func() { m.Do("sh", "-ec", "systemctl stop interlok-ha; test -e /run/store.saved") }
	interrupt(stop)
	m.Do("sh", "-ec", "test -e /run/done; touch /run/slow")
	cuts := []func(){func() { signal(syscall.SIGKILL, ours(m, node)...) }}
	if lab.Full() {
		cuts = append(cuts, stop)
	}
	for _, cut := range cuts {
		if hasProblem(m, admin.ProblemUnit, "cut off") {
			t.Fatal("a job that has finished is reported")
		}
		interrupt(cut)
		m.Do("touch", "/run/quick")
		c.obey(m, findings.Whole(statusOf(m).Problems...), `systemctl start [\w.]+`)
		c.obey(m, findings.Whole(statusOf(m).Problems...), "interlok-ha acknowledge")
	}
	if hasProblem(m, admin.ProblemUnit, "cut off") {
		t.Error("the problem outlasts its acknowledgement")
	}
}

// TestWaitForJob checks that the service works, and is watched, while a hand-over waits for a job.
func TestWaitForJob(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web;job.timer", "failover.workload.job.timeout=1h",
		"failover.health.on=master", "failover.health.interval=200", "failover.health.command=test ! -e /run/sick")
	m.Write(unitFolder+"job.timer", "[Timer]\nOnCalendar=2199-01-01\n")
	m.Write(unitFolder+"job.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n")
	m.Do("sh", "-ec", "interlok-ha unit setup web job.timer; systemctl start interlok-ha")
	for _, failure := range []string{"", "systemctl kill -s KILL web", "touch /run/sick"} {
		c.until(m, "interlok-ha status | grep 'service  *works'")
		m.Do("systemctl", "start", "--no-block", "job")
		c.until(m, "grep running /var/lib/interlok-ha/*/*/jobs")
		if out, err := m.Run("interlok-ha", "unit", "remove", "job.timer"); err == nil {
			t.Fatalf("the timer of a running job was removed: %s", out)
		}
		m.Do("sh", "-c", ": >/run/said; interlok-ha drain --force >/run/said 2>&1 &")
		c.until(m, "grep '1h0m0s.*job.service' /run/said")
		m.Do("sh", "-ec", "systemctl is-active job.timer; interlok-ha status | grep 'service  *works'; "+
			"curl -f --unix-socket /run/interlok-ha/*/*.sock http://localhost/master; "+failure)
		if failure == "" {
			c.obey(m, m.Do("cat", "/run/said"), `systemctl stop \S+`)
		}
		c.awaitWork(m, "stopped")
		if cut := hasProblem(m, admin.ProblemUnit, "cut off"); cut != (failure != "") {
			t.Errorf("after %q, the report of the job is %v", failure, cut)
		}
		m.Do("sh", "-ec", "interlok-ha acknowledge; interlok-ha resume")
	}
}

// TestOrdersDuringJob resumes and leaves while a job runs. The wait outlasts the stop timeout.
func TestOrdersDuringJob(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web;job.timer", "failover.workload.job.timeout=1h",
		"failover.workload.stop.timeout=500")
	m.Write(unitFolder+"job.timer", "[Timer]\nOnCalendar=2199-01-01\n")
	m.Write(unitFolder+"job.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n")
	m.Do("sh", "-ec", "interlok-ha unit setup web job.timer; systemctl start interlok-ha")
	startJob := func() {
		c.awaitWork(m, "running")
		m.Do("systemctl", "start", "--no-block", "job")
		c.until(m, "grep running /var/lib/interlok-ha/*/*/jobs")
	}
	order := func(name, flags string) {
		m.Do("sh", "-c", "interlok-ha $0 $1 >/run/$0.said 2>&1 &", name, flags)
		c.until(m, "grep 'waiting for.*job.service' /run/"+name+".said")
	}
	startJob()
	order("drain", "--force")
	order("resume", "")
	m.Do("sh", "-ec", "grep 'does not end the handover' /run/resume.said; systemctl stop job")
	c.until(m, "grep 'resumed meanwhile' /run/drain.said")

	startJob()
	order("leave", "--yes --force")
	m.Do("systemctl", "kill", "-s", "KILL", "web")
	c.until(m, "grep 'cut off.*job.service' /run/leave.said")
}
