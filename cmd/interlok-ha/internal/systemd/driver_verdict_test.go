package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestJudge plays the events of systemd, each as UNIT:ActiveState/SubState/job.
func TestJudge(t *testing.T) {
	all := map[string]Member{
		"a":     {Unit: &Unit{Name: "a.service", Type: "notify"}, Listed: true},
		"b":     {Unit: &Unit{Name: "b.service", Type: "notify"}, Listed: true},
		"part":  {Unit: &Unit{Name: "part.service", Type: "notify"}},
		"group": {Unit: &Unit{Name: "group.target"}, Listed: true},
		"all":   {Unit: &Unit{Name: "all.target", Pulls: names("extra.service"), Parts: names("part.service")}},
		"both":  {Unit: &Unit{Name: "both.target", Pulls: names("addr.service once.service")}},
		"addr":  {Unit: &Unit{Name: "addr.service", Type: "oneshot", RemainAfterExit: true, HasStop: true}},
		"once":  {Unit: &Unit{Name: "once.service", Type: "oneshot"}},
		"extra": {Unit: &Unit{Name: "extra.service", Type: "notify", Optional: true}},
		"job":   {Unit: &Unit{Name: "job.service", Type: "oneshot"}, Listed: true},
		"ip":    {Unit: &Unit{Name: "ip.service", Type: "oneshot", RemainAfterExit: true, HasStop: true}, Listed: true},
		"init":  {Unit: &Unit{Name: "init.service", Type: "forking", RemainAfterExit: true}, Listed: true},
		"disk":  {Unit: &Unit{Name: "disk.mount"}, Listed: true},
		"timer": {Unit: &Unit{Name: "timer.timer", Triggers: names("part.service")}, Listed: true},
		"often": {Unit: &Unit{Name: "often.timer", Triggers: names("once.service")}, Listed: true},
	}
	const (
		up      = "a:activating/start/start a:active/running/start a:active/running/ "
		stop    = "a:active/running/stop a:deactivating/stop-sigterm/stop a:inactive/dead/stop a:inactive/dead/ "
		restart = "a:failed/failed/ a:activating/auto-restart/ "

		waits      = "timer:active/waiting/ "
		jobRuns    = "part:activating/start/start "
		twoWait    = waits + "often:active/waiting/ once:inactive/dead/ "
		otherRuns  = "once:activating/start/start "
		timerStops = "timer:inactive/dead/stop timer:inactive/dead/ "
	)
	for events, want := range map[string]string{
		"a:activating/start/start":       "starting",
		up:                               "running",
		up + "a:reloading/reload/reload": "running",
		up + restart:                     "waiting, 1 crashes",
		up + restart + up + restart + up: "running, 2 crashes",
		up + "a:inactive/dead/ a:activating/auto-restart/":              "waiting",
		up + "a:failed/failed/":                                         "failed",
		up + stop:                                                       "by hand",
		up + stop + up:                                                  "running",
		up + stop + up + "a:failed/failed/":                             "failed",
		up + stop + "b:active/running/":                                 "waiting",
		up + stop + "ip:active/exited/":                                 "by hand",
		up + "a:inactive/dead/ b:active/running/":                       "running, with a problem",
		up + "a:inactive/dead/ disk:active/mounted/":                    "ended",
		up + "disk:active/mounted/ disk:inactive/dead/":                 "failed",
		"a:inactive/dead/start a:inactive/dead/":                        "failed",
		"group:active/active/ part:inactive/dead/":                      "failed",
		"timer:active/waiting/ part:failed/failed/":                     "running",
		"job:activating/start/start":                                    "running",
		"job:activating/start/start job:inactive/dead/":                 "ended",
		"ip:activating/start/start":                                     "starting",
		"ip:active/exited/":                                             "running",
		"disk:active/mounted/":                                          "running",
		"init:active/exited/":                                           "running, with a problem",
		"all:active/active/ a:active/running/ part:inactive/dead/":      "running, with a problem",
		"all:active/active/ a:active/running/ extra:inactive/dead/":     "running",
		"both:active/active/ a:active/running/ addr:inactive/dead/":     "running, with a problem",
		"all:active/active/ ip:active/exited/ extra:inactive/dead/":     "running, with a problem",
		"both:active/active/ a:active/running/ once:inactive/dead/":     "running",
		"all:inactive/dead/start a:active/running/ part:inactive/dead/": "starting",
		"group:active/active/ a:active/running/ part:inactive/dead/":    "running",
		"init:active/running/ init:active/exited/":                      "failed",

		// Beside a daemon, a timer and its job are not the service.
		up + waits + "a:inactive/dead/":                     "ended",
		up + waits + stop + "part:inactive/dead/":           "by hand",
		up + waits + stop + "part:activating/auto-restart/": "by hand",
		up + waits + "timer:inactive/dead/stop":             "running",
		up + waits + timerStops:                             "running, with a problem",
		up + "timer:inactive/dead/start":                    "starting",
		up + waits + "timer:failed/failed/":                 "failed",

		// A job may stop the daemon while it works.
		up + waits + "part:activating/start/start " + stop: "waiting",
		up + waits + "part:inactive/dead/start " + stop:    "waiting",

		// It may do so by a signal, but then it has to start the daemon again.
		up + waits + jobRuns + "a:inactive/dead/":                     "waiting for a job",
		up + waits + jobRuns + "a:inactive/dead/ part:inactive/dead/": "ended",
		up + waits + jobRuns + "a:failed/failed/":                     "failed",

		// A job may leave the daemon stopped, unless it fails.
		up + waits + jobRuns + stop + "part:inactive/dead/":              "waiting",
		up + waits + jobRuns + stop + "part:failed/failed/":              "ended",
		up + waits + jobRuns + stop + "part:inactive/dead/ " + up + stop: "by hand",

		// Only the runs count that were under way when the daemon ended.
		up + twoWait + jobRuns + "a:inactive/dead/ " + otherRuns + "part:inactive/dead/":       "ended",
		up + waits + jobRuns + "a:inactive/dead/ part:inactive/dead/start " + jobRuns:          "ended",
		up + waits + stop + jobRuns + "part:inactive/dead/":                                    "by hand",
		up + twoWait + otherRuns + jobRuns + stop + "once:inactive/dead/ part:failed/failed/":  "ended",
		up + waits + jobRuns + stop + "part:inactive/dead/ " + jobRuns + "part:failed/failed/": "waiting",
		up + waits + "part:inactive/dead/unknown " + stop + jobRuns + "part:inactive/dead/":    "waiting",

		// Without a daemon, the timer is the service.
		waits + "job:activating/start/start job:inactive/dead/": "running",
		waits + "part:inactive/dead/ " + timerStops:             "by hand",
	} {
		var members []Member
		states, histories, crashes := map[string]state{}, map[string]*unitHistory{}, 0
		for _, event := range names(events) {
			unit, rest, _ := strings.Cut(event, ":")
			m, f := all[unit], strings.Split(rest, "/")
			if histories[m.Name] == nil {
				members, histories[m.Name] = append(members, m), &unitHistory{}
			}
			if states[m.Name] = (state{f[0], f[1], f[2]}); histories[m.Name].observe(states[m.Name]) {
				crashes++
			}
			noteStopsByJobs(members, histories)
		}
		v := judgeService(members, states, histories, func(string) bool { return false })
		got := string(v.state)
		switch {
		case v.err != nil:
			got = "failed"
		case v.over && v.stoppedByHand != "":
			got = "by hand"
		case v.over:
			got = "ended"
		case crashes > 0:
			got += fmt.Sprintf(", %d crashes", crashes)
		case got == "running" && v.why != "":
			got += ", with a problem"
		}
		if got != want {
			t.Errorf("%s: %s (%s), want %s", events, got, v.why, want)
		}
	}
}

// TestDaemonOfOneshot has a oneshot unit whose start script leaves a process behind, which ends later.
func TestDaemonOfOneshot(t *testing.T) {
	m := Member{Unit: &Unit{Name: "a.service", Type: "oneshot", RemainAfterExit: true}, Listed: true}
	states := map[string]state{m.Name: {active: "active", sub: "exited"}}
	for lived, isProblem := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		c, now := &unitHistory{}, time.Now()
		c.sawProcesses(now)
		c.sawProcesses(now.Add(lived))
		v := judgeService([]Member{m}, states, map[string]*unitHistory{m.Name: c}, func(string) bool { return false })
		if v.over || (v.why != "") != isProblem {
			t.Errorf("after %v: %+v", lived, v)
		}
	}
}

// TestDaemonThatRemains has a daemon that ends well, while RemainAfterExit= keeps its unit active.
func TestDaemonThatRemains(t *testing.T) {
	m := Member{Unit: &Unit{Name: "a.service", Type: "simple", RemainAfterExit: true}, Listed: true}
	c, now := &unitHistory{}, time.Now()
	if outlivesDaemon(m, state{active: "active", sub: "running"}) {
		c.sawProcesses(now)
		c.sawProcesses(now.Add(time.Minute))
	}
	states := map[string]state{m.Name: {active: "active", sub: "exited"}}
	v := judgeService([]Member{m}, states, map[string]*unitHistory{m.Name: c}, func(string) bool { return false })
	if v.over || !strings.Contains(v.why, "remove RemainAfterExit=") {
		t.Errorf("the verdict is %+v", v)
	}
}

func TestOnlyAStopWithoutARequestIsTimed(t *testing.T) {
	began := time.Now()
	for job, want := range map[string]time.Duration{"": time.Minute, "start": time.Minute, "stop": 0, "restart": 0} {
		var c unitHistory
		s := state{active: "deactivating", sub: "stop-post", job: job}
		c.timeStop(s, began)
		if got := c.timeStop(s, began.Add(time.Minute)); got != want {
			t.Errorf("with the job %q, the stop has taken %v", job, got)
		}
		c.observe(state{active: "active", sub: "running"})
		if got := c.timeStop(s, began.Add(time.Hour)); got != 0 {
			t.Errorf("with the job %q, the next stop has taken %v at its beginning", job, got)
		}
	}
}
