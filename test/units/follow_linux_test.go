package units

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

const unitFolder = "/etc/systemd/system/"

// statusOf returns the status of a machine's instance, or the zero value if it does not answer.
func statusOf(m *machine.Machine) (s admin.Status) {
	out, _ := m.Run("interlok-ha", "status", "-o", "json")
	_ = json.Unmarshal([]byte(out), &s)
	return s
}

func hasProblem(m *machine.Machine, code, text string) bool {
	return slices.ContainsFunc(statusOf(m).Problems, func(p admin.Finding) bool {
		return p.Code == code && strings.Contains(findings.Whole(p), text)
	})
}

// adviceOf returns all that a machine's advice with the given code says.
func adviceOf(m *machine.Machine, code string) (lines string) {
	for _, a := range statusOf(m).Advice {
		if a.Code == code {
			lines += findings.Whole(a) + "\n"
		}
	}
	return lines
}

func (c *cluster) awaitWork(m *machine.Machine, state string) {
	c.t.Helper()
	lab.Wait(c.t, "the work of "+m.Name()+" is "+state, 2*soon, func() bool {
		w := statusOf(m).Workload
		return w != nil && w.State == state
	})
}

func (c *cluster) awaitProblem(m *machine.Machine, code, text string) {
	c.t.Helper()
	lab.Wait(c.t, m.Name()+" has the problem "+text, 2*soon, func() bool { return hasProblem(m, code, text) })
}

// occupy starts user.service, which keeps a folder open without systemd's knowledge.
func occupy(m *machine.Machine, folder string) {
	m.Do("systemd-run", "-u", "user", "-p", "Type=forking", "sh", "-c", "exec 3<"+folder+"; sleep 1000 &")
}

// TestFollow runs a mount, a oneshot unit and a service on one machine. The steps depend on each other.
func TestFollow(t *testing.T) {
	t.Parallel()
	const mount, folder = `srv-my\x2ddata.mount`, "/srv/my-data"
	c := newCluster(t, 1, "failover.delay=1000", "failover.retries=10", "failover.interface=lo",
		"failover.workload.restart.limit=1", "failover.workload.restart.window=600",
		"failover.workload.stop.timeout=60s")
	m := c.Machines[0]
	m.Write(unitFolder+mount, "[Mount]\nWhat=/opt\nWhere="+folder+"\nType=none\nOptions=bind\n")
	m.Write(unitFolder+"ip.service", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/touch /run/ip\n"+
		"ExecStop=/bin/sh -c 'mountpoint "+folder+" && ! pidof payload && rm /run/ip'\n")
	m.Write(unitFolder+"app.service", "[Unit]\nRequiresMountsFor="+folder+"\n[Service]\nRestart=always\n"+
		"ExecStartPre=/bin/sh -c 'until [ -e /run/go ]; do sleep 0.1; done'\nExecStart=/usr/bin/payload 100000\n")
	m.Write(unitFolder+"interlok-ha.service.d/override.conf", "[Service]\nRestart=no\n")
	m.Do("cp", "/bin/sleep", "/usr/bin/payload")
	out, err := m.Run("interlok-ha", "unit", "setup", "app")
	if err == nil || !strings.Contains(out, "pulls in "+mount) {
		t.Fatalf("a service was prepared without its disk: %s", out)
	}
	_, setting, _ := strings.Cut(m.Do("interlok-ha", "unit", "setup", "ip", "app", mount), "next: set ")
	setting, _, _ = strings.Cut(setting, ", then")
	m.Do("sh", "-c", `printf '%s\n' "$0" >>/etc/interlok-ha/bootstrap.properties; systemctl start interlok-ha`, setting)
	if got := m.Do("systemctl", "show", "--value", "-p", "TimeoutStopUSec", "interlok-ha"); got != "2min 40s" {
		t.Errorf("the instance has %s to stop", got)
	}
	isClean := func() bool {
		_, err := m.Run("test", "-e", "/run/ip")
		return err != nil && !m.Mounted(folder)
	}

	c.awaitWork(m, "starting")
	m.Do("touch", "/run/go")
	c.awaitWork(m, "running")

	// In maintenance a unit that is stopped by hand can be started again.
	pid := statusOf(m).Workload.PID
	m.Do("sh", "-c", "interlok-ha maintenance on && systemctl stop app")
	c.awaitProblem(m, admin.ProblemUnit, "app.service was stopped")
	m.Do("sh", "-c", "systemctl start app && interlok-ha maintenance off")
	c.awaitWork(m, "running")
	if statusOf(m).Workload.PID != pid {
		t.Error("the units were restarted in maintenance")
	}

	// The keeper stops the units of an instance that has crashed, in the reverse order.
	m.Do("sh", "-c", "sed -i '/unit stop/d' "+unitFolder+"interlok-ha.service.d/*; systemctl daemon-reload")
	signal(syscall.SIGKILL, ours(m, node)...)
	lab.Wait(t, "nothing is left after a crash", soon, isClean)
	m.Do("systemctl", "restart", "interlok-ha")
	c.awaitWork(m, "running")

	// Restarts by systemd end the term, but not before the disk is unmounted.
	occupy(m, folder)
	m.Do("rm", "/run/ip")
	for restarts := range 2 {
		lab.Wait(t, "the service runs", soon, func() bool {
			return statusOf(m).Workload.Restarts == restarts && len(c.payloads(m)) > 0
		})
		signal(syscall.SIGKILL, c.payloads(m)...)
	}
	c.awaitProblem(m, admin.ProblemUnit, folder+" cannot be unmounted")
	if state := statusOf(m).Instance.State; state != admin.StateDraining {
		t.Errorf("the instance is %s while its disk is mounted", state)
	}
	m.Do("systemctl", "stop", "user")

	// Without /run/ip the stop of the oneshot unit has failed.
	c.awaitProblem(m, admin.ProblemUnit, "the ExecStop= of ip.service has failed")
	m.Do("systemctl", "restart", "interlok-ha")
	lab.Wait(t, "the instance stands aside", soon, func() bool {
		return strings.Contains(fmt.Sprint(statusOf(m).Instance.Unready), "it pauses: the ExecStop= of ip.service")
	})
	m.Do("systemctl", "reset-failed", "ip")
	c.awaitWork(m, "running")
	m.Do("systemctl", "stop", "interlok-ha")
	if !isClean() {
		t.Error("something is left after the instance has stopped")
	}
}

// TestHangingStopOfCrashedUnitIsCutShort has a service whose ExecStopPost= hangs for as long as /run/stuck exists.
func TestHangingStopOfCrashedUnitIsCutShort(t *testing.T) {
	const timeout = 3 * time.Second
	c, m := alone(t, "failover.workload.unit=web;store", "failover.workload.stop.timeout="+timeout.String())
	m.Write(unitFolder+"web.service.d/stop.conf", "[Service]\nTimeoutStopSec=1h\nRestart=always\n"+
		"ExecStopPost=/bin/sh -c 'while test -e /run/stuck; do sleep 0.1; done'\n")
	m.Write(unitFolder+"store.service.d/stop.conf",
		"[Service]\nExecStopPost=/bin/sh -c 'echo $$SERVICE_RESULT >>/run/results'\n")
	m.Do("sh", "-ec", "interlok-ha unit setup web store; systemctl start interlok-ha")
	hang := func(command string) {
		c.awaitWork(m, "running")
		m.Do("sh", "-ec", "touch /run/stuck; "+command)
	}
	const crash = "systemctl kill --kill-who=main -s KILL web"
	isLeftAlone := func(what string) {
		c.until(m, "test $(systemctl show -P SubState web) = stop-post")
		lab.Never(t, what+" is cut short", 2*timeout, func() bool {
			return m.Do("systemctl", "show", "-P", "SubState", "web") != "stop-post"
		})
	}
	if lab.Full() {
		hang("systemctl restart --no-block web")
		isLeftAlone("a restart by hand")
		m.Do("rm", "/run/stuck")
		c.until(m, "systemctl is-active web")
		hang("interlok-ha maintenance on; " + crash)
		isLeftAlone("a stop during maintenance")
		m.Do("interlok-ha", "maintenance", "off")
	} else {
		hang(crash)
	}
	lab.Wait(t, "the master gives the unit up", soon, func() bool {
		w := statusOf(m).Workload
		return w != nil && w.LastExit != nil && strings.Contains(w.LastExit.Result, "has not stopped within 3s")
	})
	c.awaitWork(m, "running")
	if got := m.Do("cat", "/run/results"); lab.Full() && got != "success" { // a busy machine may need more time
		t.Errorf("the stop of the other unit has the result %q", got)
	}
}
