package systemd

import "testing"

// TestRunAfterPause has a pause from the time 100 to 200. One timer of the job stays active, and another is stopped.
func TestRunAfterPause(t *testing.T) {
	for name, tt := range map[string]struct {
		activeFired, stoppedDue, ran uint64
		pending, want                bool
	}{
		"nothing was due":              {activeFired: 90, stoppedDue: 210},
		"the active timer has fired":   {activeFired: 150, ran: 90, want: true},
		"the job has run since":        {activeFired: 150, ran: 160},
		"the job is about to run":      {activeFired: 150, pending: true},
		"the stopped timer was due":    {stoppedDue: 150, ran: 90, want: true},
		"the job has run in the pause": {stoppedDue: 150, ran: 160},
		"a timer has fired after that": {activeFired: 170, stoppedDue: 150, ran: 160, want: true},
	} {
		p := pause{began: timeOf(100), schedules: map[string]schedule{"stopped": waitingFor(tt.stoppedDue)}}
		p.noteStopped("stopped", timeOf(200))
		run := lastRun{began: timeOf(tt.ran), pending: tt.pending}
		if got := p.owesRun(map[string]schedule{"active": {lastFired: tt.activeFired}}, run); got != tt.want {
			t.Errorf("%s: owesRun is %v", name, got)
		}
	}
}

func TestPausesOutlastARestartOfTheUnits(t *testing.T) {
	var present term
	present.begin(timeOf(1))
	present.gaps["started"], present.gaps["paused"], present.pauses["paused"] = &gap{}, &gap{}, &pause{}
	present.begin(timeOf(2))
	for job, want := range map[string]bool{"started": true, "paused": false, "new": false} {
		if got := present.mayPause(job); got != want {
			t.Errorf("mayPause(%s) is %v", job, got)
		}
	}
}
