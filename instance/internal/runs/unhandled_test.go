package runs

import "testing"

func TestRetryRunsAFailedStepUnlessItsErrorWasHandled(t *testing.T) {
	failure := Event{Type: EventError, Step: "ship#1", Permanent: true, At: 1000}
	later := Event{Type: EventCompleted, Step: "other#1", At: 1005, TookUs: 5900}
	parallel := Event{Type: EventCompleted, Step: "other#1", At: 1005, TookUs: 9000}
	for name, c := range map[string]struct {
		events  []Event
		handled bool
	}{
		"nothing follows":            {[]Event{failure}, false},
		"a later step":               {[]Event{failure, later}, true},
		"a parallel step":            {[]Event{failure, parallel}, false},
		"a master with a late clock": {[]Event{failure, {Type: EventAttempt}, parallel}, true},
	} {
		a := &attempt{run: &run{key: "flow/w/1", queue: &queue{name: "w"}}, steps: map[string]*step{}}
		_, kept := a.replay(append(c.events, Event{Type: EventRetried})).Steps[failure.Step]
		if got := Handled(c.events); kept != c.handled || (got != "") != c.handled {
			t.Errorf("%s: a retry keeps the error: %v; Handled returns %q", name, kept, got)
		}
	}
}
