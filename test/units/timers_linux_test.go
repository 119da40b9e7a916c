package units

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// TestTimersDoNotCatchUp lets a due time pass while the machine is not master, when another would have run the jobs.
// The timers were active before the set-up, and are enabled, so that systemd remembers them.
func TestTimersDoNotCatchUp(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=plain.timer;delayed.timer;jobs.target")
	timers := map[string]string{"plain": "", "delayed": "RandomizedDelaySec=1h\n", "old": ""}
	setDue := func(in time.Duration) time.Time {
		due := time.Now().Add(in).Truncate(time.Second)
		for name, more := range timers {
			m.Write(unitFolder+name+".timer", fmt.Sprintf("[Timer]\nOnCalendar=%s UTC\nOnCalendar=2199-01-01\n"+
				"AccuracySec=1ms\n%s[Install]\nWantedBy=timers.target\n", due.UTC().Format(time.DateTime), more))
		}
		return due
	}
	setDue(time.Hour)
	for name := range timers {
		m.Write(unitFolder+name+".service", "[Unit]\nOnFailure=alarm@%N.service\n[Service]\nType=oneshot\n"+
			"Restart=on-failure\nExecStart=/bin/sh -c 'echo %N >>/run/jobs'\n")
	}
	m.Write(unitFolder+"alarm@.service", "[Service]\nType=oneshot\nExecStart=/bin/touch /run/%i.failed\n")
	m.Write(unitFolder+"jobs.target", "[Unit]\nRequires=old.timer\n")
	// A setting in the environment that needs others must not disturb the set-up.
	m.Do("sh", "-ec", ": >/run/jobs; systemctl enable --now plain.timer delayed.timer old.timer; "+
		"INTERLOK_HA_FAILOVER_CACHE_COMMIT=disk interlok-ha unit setup plain.timer delayed.timer jobs.target; "+
		"systemctl stop plain.timer delayed.timer old.timer")
	m.Do("sed", "-i", "/skip-/d", unitFolder+"old.service.d/interlok-ha.conf") // as 0.3.0 wrote it

	missed := setDue(time.Second)
	lab.Wait(t, "the due time passes", soon, func() bool { return time.Now().After(missed) })
	m.Do("sh", "-ec", "systemctl daemon-reload; systemctl start interlok-ha")
	c.awaitWork(m, "running")
	c.until(m, "! ls /run/interlok_ha/units/skip-*")
	m.Do("sh", "-ec", "systemctl is-active plain.timer delayed.timer old.timer; test ! -e /run/plain.failed; "+
		"systemctl show -P NextElapseUSecRealtime delayed.timer | grep 2199; ! systemctl is-failed old")
	if jobs := m.Do("cat", "/run/jobs"); jobs != "" {
		t.Fatalf("these jobs have caught up: %s", jobs)
	}
	out, _ := m.Run("interlok-ha", "doctor")
	c.obey(m, strings.Join(strings.Fields(out), " "), `interlok-ha unit setup \S+ \S+ \S+`)
	m.Do("grep", "skip-", unitFolder+"old.service.d/interlok-ha.conf")

	// A due time of this term runs each job once.
	timers["delayed"] = ""
	setDue(time.Second)
	m.Do("systemctl", "daemon-reload")
	c.until(m, "test $(sort -u /run/jobs | wc -l) = "+strconv.Itoa(len(timers)))
	if jobs := strings.Fields(m.Do("cat", "/run/jobs")); len(jobs) != len(timers) {
		t.Errorf("these jobs have run: %s", jobs)
	}
}
