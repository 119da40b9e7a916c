package systemd

import "testing"

func waitingFor(due uint64) schedule { return schedule{due: []uint64{due}, next: due, settled: true} }

func TestMayCatchUp(t *testing.T) {
	daily := []uint64{1}
	for _, tt := range []struct {
		timer          schedule
		hasStamp, want bool
	}{
		{schedule{due: daily}, false, true},
		{schedule{due: daily, isNew: true}, false, false},
		{schedule{due: daily, isNew: true}, true, true},
		{schedule{due: daily, firesAtStart: true}, true, false},
		{schedule{}, true, false},
	} {
		if got := tt.timer.mayCatchUp(tt.hasStamp); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func TestEndOfCatchUp(t *testing.T) {
	const began = 100
	earlier, later := waitingFor(began), waitingFor(began+1)
	for _, tt := range []struct {
		timer      schedule
		states     string
		wasStopped bool
		want       string
	}{
		{later, "timer:active/waiting/", false, "admit"},
		{earlier, "timer:active/waiting/", false, "stop"},
		{earlier, "timer:active/waiting/", true, "wait"},
		{later, "job:inactive/dead/start", true, "stop"},
		{later, "job:activating/auto-restart/", true, "stop"},
		{later, "job:inactive/dead/stop", true, "wait"},
		{later, "job:deactivating/stop/", true, "wait"},
		{schedule{}, "timer:active/running/", false, "wait"},
		{schedule{}, "timer:inactive/dead/start", false, "wait"},
		{schedule{}, "timer:failed/failed/", false, "admit"},
	} {
		c := catchUp{earlyTimers: names("timer"), since: timeOf(began), stopped: tt.wasStopped}
		c.job = Member{Unit: &Unit{Name: "job"}}
		schedules, states, got := map[string]schedule{"timer": tt.timer}, parseStates(tt.states), "wait"
		if c.mustStopJob(schedules, states) {
			got = "stop"
		} else if c.isSettled(schedules, states) {
			got = "admit"
		}
		if got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
