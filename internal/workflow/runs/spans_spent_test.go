package runs

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestTimeOfARunIsDividedByItsJournal(t *testing.T) {
	const began = 1_000_000 // seconds since 1970
	at := func(kind string, second int64) Event { return Event{Type: kind, At: (began + second) * 1000} }
	step := func(kind string, from, to int64) Event {
		e := at(kind, to)
		e.TookUs = (to - from) * 1_000_000
		return e
	}

	for name, c := range map[string]struct {
		events         []Event
		noStep, waited time.Duration
	}{
		"a sleep between steps": {
			events: []Event{
				step(EventCompleted, 1, 3), at(EventSleep, 5), at(EventCompleted, 65), step(EventCompleted, 70, 71),
			},
			noStep: 37 * time.Second, waited: 60 * time.Second,
		},
		"a pause between tries": {
			events: []Event{step(EventError, 0, 10), step(EventCompleted, 90, 100)},
			noStep: 80 * time.Second,
		},
		"parallel steps": {
			events: []Event{step(EventCompleted, 0, 10), step(EventCompleted, 0, 30)},
			noStep: 70 * time.Second,
		},
		"parallel waits, of which one is open": {
			events: []Event{at(EventSleep, 10), at(EventSleep, 10), at(EventCompleted, 20)},
			noStep: 10 * time.Second, waited: 90 * time.Second,
		},
		"a master that was killed": {
			events: []Event{
				step(EventCompleted, 1, 3), at(EventInterrupted, 80), at(EventAttempt, 80),
				step(EventCompleted, 81, 100),
			},
			noStep: 2 * time.Second,
		},
		"an interruption after a pause": {
			events: []Event{step(EventError, 0, 10), at(EventAttempt, 60), at(EventInterrupted, 100)},
			noStep: 50 * time.Second,
		},
		"a retry after the end": {
			events: []Event{at(EventSleep, 10), at(flowapi.GivenUp, 30), at(EventRetried, 50), at(EventAttempt, 60)},
			noStep: 40 * time.Second, waited: 30 * time.Second,
		},
	} {
		spent := spentIn(append([]Event{at(EventStarted, 0), at(EventAttempt, 0)}, c.events...))
		got := meter.Run{Took: 100 * time.Second}
		spent.describe(&got, time.Unix(began+100, 0))

		if got.NoStep != c.noStep || got.Waited != c.waited {
			t.Errorf("with %s the run is %+v, want %v without a step and %v of waits", name, got, c.noStep, c.waited)
		}
	}
}
