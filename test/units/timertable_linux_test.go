package units

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// timerKind is a timer that exists twice: as in-NAME.timer in the cluster, and as out-NAME.timer outside it.
type timerKind struct {
	name     string
	lines    string
	calendar bool // whether it also has an OnCalendar=, which the test moves
	enabled  bool // whether its job starts at the boot
	partOf   bool // whether it stops with another unit of the cluster
	first    int  // its runs when it first starts on a machine
}

var timerKinds = []timerKind{
	{name: "calendar", calendar: true},
	{name: "persistent", calendar: true, lines: "Persistent=true"},
	{name: "part", calendar: true, partOf: true},
	{name: "boot", lines: "OnBootSec=1ms", first: 1},
	{name: "start", lines: "OnActiveSec=0", first: 1},
	{name: "last", lines: "OnUnitActiveSec=1h", enabled: true, first: 1},
	{name: "bootlast", lines: "OnBootSec=1ms\nOnUnitInactiveSec=1h", first: 1},
	{name: "mixed", calendar: true, lines: "OnBootSec=1ms\nPersistent=true", first: 1},
}

// TestTimersRunTheirJobsAsOutsideTheCluster counts the jobs of each kind of timer. By day one machine has both timers
// of each kind, and stays master. At night the timers outside the cluster are on the witness.
func TestTimersRunTheirJobsAsOutsideTheCluster(t *testing.T) {
	t.Parallel()
	t.Run("one term", func(t *testing.T) { newTimerTable(t, 1, false).withinTerm() })
	if !lab.Full() {
		return
	}
	t.Run("several terms", func(t *testing.T) {
		tt := newTimerTable(t, 3, false)
		tt.withinTerm()
		tt.acrossTerms()
	})
	t.Run("drop-ins of 0.4.0", func(t *testing.T) {
		tt := newTimerTable(t, 3, true)
		tt.withinTerm()
		tt.acrossTerms()
		tt.setUpAgain()
	})
}

// restartDelay is the time for which the units stay down after a crash.
const restartDelay = 3 * time.Second

// timerTable is a cluster with all timerKinds.
type timerTable struct {
	*cluster
	candidates      []*machine.Machine
	master, outside *machine.Machine
	old             bool           // whether the drop-ins are those of 0.4.0
	counted         map[string]int // the runs of each job up to the last step
}

func newTimerTable(t *testing.T, machines int, old bool) *timerTable {
	listed := []string{"web", "store"}
	for _, k := range timerKinds {
		listed = append(listed, "in-"+k.name+".timer")
	}
	settings := []string{"failover.workload.restart.delay=" + restartDelay.String()}
	if machines == 1 {
		settings = append(settings, "failover.interface=lo")
	} else {
		settings = append(settings, "failover.quorum=2", "failover.delay=1000", "failover.retries=10")
	}
	c := newCluster(t, machines, settings...)
	tt := &timerTable{cluster: c, candidates: c.Machines[:min(2, machines)], outside: c.Machines[machines-1], old: old}
	c.each(func(m *machine.Machine) {
		tt.writeUnits(m)
		if !slices.Contains(tt.candidates, m) {
			m.Write("/etc/default/interlok-ha", "ARGS=\"--set failover.candidate=false\"\n")
			return
		}
		m.Do(append([]string{"interlok-ha", "unit", "setup"}, listed...)...)
		list(m, strings.Join(listed, ";"))
		if old {
			m.Do("sh", "-ec", `for f in $0in-*.timer.d/interlok-ha.conf; do
				printf '[Timer]\nPersistent=false\n' >>$f; done
				rm $0interlok_ha-stamp-*; systemctl daemon-reload`, unitFolder)
		}
	})
	c.each(func(m *machine.Machine) { m.Do("systemctl", "enable", "--now", "interlok-ha") })
	tt.outside.Do("sh", "-ec", "cd "+unitFolder+"; systemctl start out-*.timer out-last.service")
	tt.awaitMaster(nil)
	tt.expect("the first start", func(k timerKind) (int, int) { return k.first, k.first })
	return tt
}

// writeUnits writes and enables the units of a machine. The due time is in a drop-in; see addDueTime.
func (tt *timerTable) writeUnits(m *machine.Machine) {
	var prefixes, enable []string
	if slices.Contains(tt.candidates, m) {
		prefixes = append(prefixes, "in-")
	}
	if m == tt.outside {
		prefixes = append(prefixes, "out-")
	}
	for _, prefix := range prefixes {
		for _, k := range timerKinds {
			name, timer := prefix+k.name, "[Timer]\nAccuracySec=1ms\n"+k.lines+"\n"
			if k.calendar {
				timer += "OnCalendar=2199-01-01\n"
			}
			if k.partOf && prefix == "in-" {
				timer += "[Unit]\nPartOf=store.service\n"
			}
			m.Write(unitFolder+name+".timer", timer+"[Install]\nWantedBy=timers.target\n")
			m.Write(unitFolder+name+".service", "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\n"+
				"ExecStart=/bin/sh -c 'echo %N >>/srv/jobs'\n[Install]\nWantedBy=multi-user.target\n")
			if enable = append(enable, name+".timer"); k.enabled {
				enable = append(enable, name+".service")
			}
		}
	}
	m.Write("/srv/jobs", "")
	m.Write(unitFolder+"web.service", saver)
	m.Write(unitFolder+"store.service", saver)
	m.Do(append([]string{"systemctl", "enable"}, enable...)...)
}

// addDueTime makes all calendar timers due within the given time. It keeps their earlier due times.
func (tt *timerTable) addDueTime(within time.Duration) time.Time {
	due := time.Now().Add(within).Truncate(time.Second)
	script := ""
	for _, k := range timerKinds {
		if k.calendar {
			script += `for f in $0*-` + k.name + `.timer; do mkdir -p $f.d; echo "$1" >>$f.d/due.conf; done; `
		}
	}
	tt.each(func(m *machine.Machine) {
		m.Do("sh", "-ec", script+"systemctl daemon-reload", unitFolder,
			"[Timer]\nOnCalendar="+due.UTC().Format(time.DateTime)+" UTC")
	})
	return due
}

func (tt *timerTable) passDueTime() {
	due := tt.addDueTime(2 * time.Second)
	lab.Wait(tt.t, "the due time passes", soon, func() bool { return time.Now().After(due) })
}

// awaitMaster waits until the units run on a candidate other than former, and no job is skipped there.
func (tt *timerTable) awaitMaster(former *machine.Machine) {
	tt.t.Helper()
	lab.Wait(tt.t, "the units run", 4*soon, func() bool {
		return slices.ContainsFunc(tt.candidates, func(m *machine.Machine) bool {
			w := statusOf(m).Workload
			tt.master = m
			return m != former && w != nil && w.State == "running"
		})
	})
	tt.until(tt.master, "! ls /run/interlok_ha/units/skip-*")
}

func (tt *timerTable) slave() *machine.Machine {
	return tt.candidates[1-slices.Index(tt.candidates, tt.master)]
}

// newRuns returns how often each job has run on all machines since the last step.
func (tt *timerTable) newRuns() map[string]int {
	runs := map[string]int{}
	for _, m := range tt.Machines {
		for job := range strings.FieldsSeq(m.Do("cat", "/srv/jobs")) {
			runs[job]++
		}
	}
	for job, n := range tt.counted {
		runs[job] -= n
	}
	return runs
}

// anyRuns stands for a number of runs that depends on the version of systemd, and is at most one.
const anyRuns = -1

// expect ends a step. It waits until each job has run as often as want says, in the cluster and outside, and no timer
// is about to fire. It returns the runs. A run that comes later still is counted in the next step.
func (tt *timerTable) expect(step string, want func(timerKind) (in, out int)) map[string]int {
	tt.t.Helper()
	var runs map[string]int
	var wrong []string
	matches := func() bool {
		runs, wrong = tt.newRuns(), nil
		for _, k := range timerKinds {
			in, out := want(k)
			for job, n := range map[string]int{"in-" + k.name: in, "out-" + k.name: out} {
				if runs[job] != n && (n != anyRuns || runs[job] > 1) {
					wrong = append(wrong, fmt.Sprintf("%s has run %d times, want %d", job, runs[job], n))
				}
			}
		}
		return len(wrong) == 0
	}
	defer func() {
		if tt.t.Failed() {
			tt.t.Log(strings.Join(wrong, "\n"))
		}
	}()
	lab.Wait(tt.t, "the jobs of "+step, soon, matches)
	lab.Never(tt.t, "a further job after "+step, 500*time.Millisecond, func() bool { return !matches() })
	for _, m := range []*machine.Machine{tt.master, tt.outside} {
		tt.until(m, `test -z "$(systemctl list-jobs --no-legend)"`)
	}
	if !matches() {
		tt.t.Fatalf("a further job has run after %s", step)
	}
	tt.until(tt.master, "test $(systemctl show -P SubState in-last.timer in-bootlast.timer | grep -c waiting) = 2")
	tt.t.Logf("%s: %v", step, runs)
	total := maps.Clone(runs)
	for job, n := range tt.counted {
		total[job] += n
	}
	tt.counted = total
	return runs
}

func onceIfDue(k timerKind) (in, out int) {
	if k.calendar {
		return 1, 1
	}
	return 0, 0
}

// restartTimers restarts all timers, as the upgrade of a package does. Some versions of systemd then repeat the job of
// a calendar timer without Persistent=, so the timers outside go first, and set the expectation.
func (tt *timerTable) restartTimers() {
	tt.t.Helper()
	const restart = `systemctl restart "$0-*.timer"; systemctl daemon-reload` // the reload can fire OnBootSec= again
	tt.outside.Do("sh", "-ec", restart, "out")
	outside := tt.expect("a restart of the timers outside", func(k timerKind) (int, int) {
		switch k.name {
		case "start":
			return 0, 1
		case "calendar", "part", "boot", "bootlast":
			return 0, anyRuns
		}
		return 0, 0
	})
	tt.master.Do("sh", "-ec", restart, "in")
	tt.expect("a restart of the timers", func(k timerKind) (int, int) {
		switch {
		case k.partOf: // it has been restarted in each crash too
			return anyRuns, 0
		case tt.old && strings.Contains(k.lines, "Persistent="):
			return outside["out-calendar"], 0
		}
		return outside["out-"+k.name], 0
	})
}

// crash kills a unit, and waits until the units run again.
func (tt *timerTable) crash() {
	tt.t.Helper()
	restarts := statusOf(tt.master).Workload.Restarts
	tt.master.Do("systemctl", "kill", "-s", "KILL", "web")
	lab.Wait(tt.t, "the units have stopped", soon, func() bool {
		w := statusOf(tt.master).Workload
		return w != nil && w.Restarts > restarts
	})
	tt.awaitMaster(nil)
}

func (tt *timerTable) withinTerm() {
	tt.passDueTime()
	tt.expect("a due time", onceIfDue)
	if lab.Full() {
		tt.crash()
		tt.expect("a crash of another unit", func(timerKind) (int, int) { return 0, 0 })
	}
	tt.restartTimers()
	tt.addDueTime(restartDelay) // on a busy machine it may pass before the crash, with the same counts
	tt.crash()
	tt.expect("a due time during a crash of another unit", onceIfDue)
	tt.expectSkipped(false)
}

func (tt *timerTable) switchover() {
	tt.t.Helper()
	former := tt.master
	lab.Wait(tt.t, "a successor is ready", 2*soon, func() bool { return hasSuccessor(former) })
	former.Do("interlok-ha", "switchover", "--no-wait")
	tt.awaitMaster(former)
	tt.until(former, "! systemctl is-active 'in-*.timer' | grep -x active")
}

func (tt *timerTable) acrossTerms() {
	// Only the due times in the last heartbeat interval of a term count as possibly skipped.
	tt.awaitHeartbeats()
	tt.switchover()
	tt.expect("a handover", func(k timerKind) (int, int) { return k.first, 0 })
	tt.expectSkipped(false)
	tt.passDueTime()
	tt.expect("a due time on the new master", onceIfDue)

	// The former master boots with stamps from before that due time.
	for _, m := range []*machine.Machine{tt.slave(), tt.outside} {
		m.PowerOff()
		m.Boot()
		lab.Wait(tt.t, m.Name()+" is back", 2*soon, func() bool { return waits(m) })
	}
	tt.switchover()
	tt.expect("a reboot", func(k timerKind) (int, int) {
		if k.name == "mixed" { // outside, its stamp makes systemd ignore OnBootSec=
			return 1, 0
		}
		return k.first, k.first
	})

	former, next := tt.master, tt.slave()
	next.Do("interlok-ha", "drain")
	former.Do("interlok-ha", "drain", "--force")
	tt.awaitWork(former, "stopped")
	tt.passDueTime()
	next.Do("interlok-ha", "resume")
	tt.awaitMaster(former)
	next.Do("systemctl", "daemon-reload") // or else that of the next step would fire OnBootSec=
	tt.expect("a due time without a master", func(k timerKind) (int, int) {
		_, out := onceIfDue(k)
		switch k.name {
		case "start":
			return 1, out
		case "boot", "bootlast", "mixed": // this machine has been master since its boot
			return anyRuns, out
		}
		return 0, out
	})
	tt.expectSkipped(true)
	tt.obey(tt.master, adviceOf(tt.master, admin.AdviceJobSkipped), `systemctl start in-persistent\.service`)
	lab.Wait(tt.t, "the advice ends with the next run", soon, func() bool {
		return !strings.Contains(adviceOf(tt.master, admin.AdviceJobSkipped), "in-persistent")
	})
	tt.master.Do("interlok-ha", "acknowledge")
	tt.expectSkipped(false)
	tt.counted["in-persistent"]++
}

// awaitHeartbeats waits until the slave has seen the service work for a few heartbeat intervals.
func (tt *timerTable) awaitHeartbeats() {
	began := time.Now()
	lab.Wait(tt.t, "the slave sees the service work", 2*soon, func() bool {
		s := statusOf(tt.slave()).Service
		if s == nil || s.State != admin.ServiceWorks {
			began = time.Now()
		}
		return time.Since(began) > 3*time.Second
	})
}

// expectSkipped checks whether the master reports a skipped job. It looks at the jobs once a second.
func (tt *timerTable) expectSkipped(want bool) {
	tt.t.Helper()
	isReported := func() bool {
		return strings.Contains(adviceOf(tt.master, admin.AdviceJobSkipped), "in-calendar.service")
	}
	if want {
		lab.Wait(tt.t, "the skipped job is reported", soon, isReported)
	} else {
		lab.Never(tt.t, "a job is reported as skipped", 1500*time.Millisecond, isReported)
	}
}

// setUpAgain follows the advice about the drop-ins of 0.4.0 on the working master.
func (tt *timerTable) setUpAgain() {
	tt.passDueTime()
	tt.expect("a due time before the setup", onceIfDue)
	advice := adviceOf(tt.master, admin.AdviceTimerDiffers)
	if !strings.Contains(advice, "Persistent= of in-persistent.timer") || strings.Contains(advice, "of in-calendar") {
		tt.t.Fatalf("the advice is: %s", advice)
	}
	tt.master.Do("sh", "-ec", "mkdir -p ${0%/*}; touch -d yesterday $0", // as from before the first setup
		"/var/lib/systemd/timers/stamp-in-persistent.timer")
	tt.obey(tt.master, advice, `interlok-ha unit setup .*`)
	lab.Wait(tt.t, "the advice ends", soon, func() bool { return adviceOf(tt.master, admin.AdviceTimerDiffers) == "" })
	tt.master.Do("systemctl", "restart", "in-persistent.timer", "in-mixed.timer")
	tt.expect("a restart of the timers after the setup", func(timerKind) (int, int) { return 0, 0 })
}
