package units

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestJobsBesideADaemon has a job that keeps failing, and one that stops the daemon while it works.
func TestJobsBesideADaemon(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=web;upload.timer;backup.timer", "failover.workload.restart.limit=0")
	for name, lines := range map[string]string{
		"upload": "ExecStart=/bin/false\nRestart=on-failure\nRestartSec=1h\n",
		"backup": "ExecStart=/bin/sh -c 'systemctl stop web; until [ -e /run/copied ]; do sleep 0.1; done'\n" +
			"ExecStartPost=/bin/systemctl start web\n",
	} {
		m.Write(unitFolder+name+".timer", "[Timer]\nOnCalendar=2199-01-01\n")
		m.Write(unitFolder+name+".service", "[Service]\nType=oneshot\n"+lines)
	}
	m.Do("sh", "-ec", "interlok-ha unit setup web upload.timer backup.timer; systemctl start interlok-ha")
	c.awaitWork(m, "running")
	epoch := statusOf(m).Instance.Epoch

	m.Do("systemctl", "start", "--no-block", "upload")
	lab.Wait(t, "the failure is advice", soon, func() bool { return adviceOf(m, admin.AdviceJobFailed) != "" })

	m.Do("systemctl", "start", "--no-block", "backup")
	c.awaitProblem(m, admin.ProblemUnit, "web.service was stopped")
	m.Do("touch", "/run/copied")
	c.until(m, "grep backup.service.: $(find /var/lib/interlok-ha/ -name jobs) /dev/null")

	m.Do("systemctl", "stop", "upload.timer", "upload")
	c.awaitProblem(m, admin.ProblemUnit, "upload.timer was stopped")
	if s := statusOf(m); s.Instance.Epoch != epoch || s.Workload.State != "running" || s.Workload.Restarts > 0 {
		t.Errorf("in the epoch %d, which was %d, the service is %+v", s.Instance.Epoch, epoch, s.Workload)
	}
}

// TestJobsThatEndTheDaemon has a job that stops the daemon for the night, and a backup that ends it by a signal. A
// planned stop waits for that backup, which takes longer than a lease.
func TestJobsThatEndTheDaemon(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=db;night.timer;backup.timer", "failover.workload.job.timeout=1m")
	m.Write(unitFolder+"db.service", "[Service]\nExecStart=/bin/sleep infinity\n")
	for name, lines := range map[string]string{
		"night":  "ExecStart=/bin/systemctl stop db\n",
		"backup": "ExecStart=/bin/sh -c 'systemctl kill db; sleep 10; touch /run/copied'\n",
	} {
		m.Write(unitFolder+name+".timer", "[Timer]\nOnCalendar=2199-01-01\n")
		m.Write(unitFolder+name+".service", "[Service]\nType=oneshot\n"+lines)
	}
	m.Do("sh", "-ec", "interlok-ha unit setup db night.timer backup.timer; systemctl start interlok-ha")
	c.awaitWork(m, "running")
	epoch := statusOf(m).Instance.Epoch

	m.Do("systemctl", "start", "night")
	c.awaitProblem(m, admin.ProblemUnit, "db.service was stopped")
	m.Do("systemctl", "start", "db")
	c.awaitWork(m, "running")

	m.Do("systemctl", "start", "--no-block", "backup")
	c.awaitProblem(m, admin.ProblemUnit, "while backup.service runs")
	if s := statusOf(m); s.Instance.Epoch != epoch || s.Workload.State != "waiting" {
		t.Errorf("in the epoch %d, which was %d, the service is %+v", s.Instance.Epoch, epoch, s.Workload)
	}
	m.Do("systemctl", "stop", "interlok-ha")
	m.Do("test", "-e", "/run/copied")
}
