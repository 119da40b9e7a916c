package units

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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

// TestTimersDoNotCatchUpOnWhatJobsPullIn has a timer that starts a target, and a job that requires other jobs. The
// start of one of them stays queued behind a slow service.
func TestTimersDoNotCatchUpOnWhatJobsPullIn(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=slow;backup.timer;night.timer")
	setDue := func(in time.Duration) time.Time {
		due := time.Now().Add(in).Truncate(time.Second)
		for name, unit := range map[string]string{"backup": "backup.service", "night": "night.target"} {
			m.Write(unitFolder+name+".timer", fmt.Sprintf("[Timer]\nOnCalendar=%s UTC\nOnCalendar=2199-01-01\n"+
				"AccuracySec=1ms\nUnit=%s\n[Install]\nWantedBy=timers.target\n", due.UTC().Format(time.DateTime), unit))
		}
		return due
	}
	setDue(time.Hour)
	jobs := map[string]string{
		"backup": "Requires=dump.service\nAfter=dump.service", "dump": "Wants=lock.service\nAfter=slow.service",
		"lock": "", "report": "",
	}
	for name, lines := range jobs {
		m.Write(unitFolder+name+".service",
			"[Unit]\n"+lines+"\n[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo %N >>/run/jobs'\n")
	}
	m.Write(unitFolder+"night.target", "[Unit]\nWants=report.service\nStopWhenUnneeded=yes\n")
	m.Write(unitFolder+"slow.service", "[Service]\nExecStartPre=/bin/sleep 2\nExecStart=/bin/sleep 1000\n")
	m.Do("sh", "-ec", ": >/run/jobs; systemctl enable --now backup.timer night.timer; "+
		"interlok-ha unit setup slow backup.timer night.timer; systemctl stop backup.timer night.timer")

	missed := setDue(time.Second)
	lab.Wait(t, "the due time passes", soon, func() bool { return time.Now().After(missed) })
	m.Do("sh", "-ec", "systemctl daemon-reload; systemctl start interlok-ha")
	c.awaitWork(m, "running")
	c.until(m, "test -z \"$(find /run/interlok_ha/units -name 'skip-*'; systemctl list-jobs --no-legend)\"")
	if ran := m.Do("cat", "/run/jobs"); ran != "" {
		t.Fatalf("these jobs have caught up: %s", ran)
	}

	setDue(time.Second)
	m.Do("systemctl", "daemon-reload")
	c.until(m, "test $(sort -u /run/jobs | wc -l) = "+strconv.Itoa(len(jobs)))
	m.Do("sh", "-ec", "systemctl stop interlok-ha; interlok-ha unit remove slow backup.timer night.timer; "+
		"! grep -r -e skip- -e stamp- "+unitFolder)
}

// TestNoJobStartsDuringStop lets a due time pass while a service stops, and also starts the job by hand.
func TestNoJobStartsDuringStop(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=slow;tick.timer", "failover.workload.stop.timeout=1m")
	m.Write(unitFolder+"tick.timer", "[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms\n")
	m.Write(unitFolder+"tick.service", "[Unit]\nPartOf=tick.timer\n[Service]\nType=oneshot\n"+
		"ExecStart=/bin/sh -c 'echo >>/run/jobs'\n")
	m.Write(unitFolder+"slow.service", "[Service]\nExecStart=/bin/sleep 1000\n"+
		"ExecStop=/bin/sh -c 'cp /run/jobs /run/before; until test -e /run/go; do sleep 0.1; done'\n")
	m.Do("sh", "-ec", "interlok-ha unit setup slow tick.timer; systemctl start interlok-ha")
	c.until(m, "test -s /run/jobs")
	m.Do("systemctl", "stop", "--no-block", "interlok-ha")
	c.until(m, "test -e /run/before")
	due := time.Now().Add(time.Second)
	lab.Wait(t, "a due time passes", soon, func() bool { return time.Now().After(due) })
	m.Do("sh", "-ec", "systemctl start tick.service; cmp /run/before /run/jobs; touch /run/go")
}

// TestSecondTermSkipsNothingElse has a service that requires the same job as a timer's job does, and a timer that is
// to fire on each new master. The service is not enabled, so systemd forgets what it requires while it is stopped.
// It also forgets the path unit, whose service the timer's job pulls in too.
func TestSecondTermSkipsNothingElse(t *testing.T) {
	c, m := alone(t, "failover.workload.unit=app;backup.timer;renew.timer;scan.path")
	const job = "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo %N >>/run/jobs'\n"
	const prepared = "[Unit]\nRequires=prepare.service\nAfter=prepare.service\n"
	for name, more := range map[string]string{"backup": "", "renew": "OnActiveSec=0\n"} {
		m.Write(unitFolder+name+".timer",
			"[Timer]\nOnCalendar=2199-01-01\nAccuracySec=1ms\n"+more+"[Install]\nWantedBy=timers.target\n")
	}
	m.Write(unitFolder+"renew.service", job)
	m.Write(unitFolder+"prepare.service", job)
	m.Write(unitFolder+"backup.service", prepared+"Wants=scan.service\n"+job)
	m.Write(unitFolder+"scan.path", "[Path]\nPathExists=/run/jobs\n")
	m.Write(unitFolder+"scan.service", job+"RemainAfterExit=yes\n")
	m.Write(unitFolder+"app.service", prepared+"[Service]\nExecStart=/bin/sleep 1000\n")
	m.Do("sh", "-ec", "systemctl enable backup.timer renew.timer; "+
		"interlok-ha unit setup app backup.timer renew.timer scan.path")
	for range 2 {
		m.Do("sh", "-ec", ": >/run/jobs; systemctl restart interlok-ha")
		c.until(m, `test "$(sort /run/jobs | xargs)" = "prepare renew scan"`)
	}
}

// TestJobsThatDoNotWorkAreAdvice has a job that fails, and a timer that waits for a first run which nothing starts.
func TestJobsThatDoNotWorkAreAdvice(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	c, m := alone(t, "failover.workload.unit=web;backup.timer;sync.timer")
	m.Write(unitFolder+"backup.timer", "[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n")
	m.Write(unitFolder+"backup.service", "[Service]\nType=oneshot\nExecStart=/bin/test -e /run/mended\n")
	m.Write(unitFolder+"sync.timer", "[Timer]\nOnUnitActiveSec=1h\n")
	m.Write(unitFolder+"sync.service", "[Service]\nType=oneshot\nExecStart=/bin/touch /run/synced\n")
	out := m.Do("interlok-ha", "unit", "setup", "web", "backup.timer", "sync.timer")
	if !strings.Contains(out, "sync.timer has only OnUnitActiveSec=") {
		t.Errorf("setup does not warn of the timer: %s", out)
	}
	m.Do("systemctl", "start", "interlok-ha")
	hasBoth := func() bool {
		return adviceOf(m, admin.AdviceJobFailed) != "" && adviceOf(m, admin.AdviceTimerDiffers) != ""
	}
	lab.Wait(t, "both are reported", soon, hasBoth)
	c.until(m, "interlok-ha status --exit-code")

	m.Do("systemctl", "kill", "-s", "KILL", "web")
	lab.Wait(t, "the units run again", soon, func() bool {
		w := statusOf(m).Workload
		return w != nil && w.Restarts > 0 && w.State == "running"
	})
	c.until(m, "! ls /run/interlok_ha/units/skip-*")
	m.Do("sh", "-ec", "systemctl is-failed backup; test ! -e /run/synced; touch /run/mended")
	for _, code := range []string{admin.AdviceJobFailed, admin.AdviceTimerDiffers} {
		c.obey(m, adviceOf(m, code), `systemctl start \S+`)
		lab.Wait(t, "the advice "+code+" ends", soon, func() bool { return adviceOf(m, code) == "" })
	}
}
