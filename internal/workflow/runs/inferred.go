package runs

import (
	"cmp"
	"maps"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// This file serves programs that run steps in parallel without declaring branches. It gets no further rules.
//
// When one of a group of parallel steps fails permanently, the group skips some of the others, and a refund may follow.
// Which steps it skips is a matter of timing, so a later attempt could run one of them after the refund. A completed
// refund prevents that, because no step begins until the function has reached all completed steps. This file finds a
// refund that has only begun, so that the program can treat it like a completed one.

// stamp returns the start time that the journal records for a step that begins now. The order of steps matters only
// after a permanent error, so until then it returns 0. The stamps of an attempt grow, even if the clock is set back.
func (a *attempt) stamp() int64 {
	now := time.Now().UnixMilli()
	if !a.hasPermanentError {
		a.latestStamp = max(a.latestStamp, now)
		return 0
	}
	a.latestStamp = max(a.latestStamp+1, now)
	return a.latestStamp
}

func hasError(outcomes map[string]flowapi.Outcome) bool {
	for _, o := range outcomes {
		if o.State == flowapi.Failed {
			return true
		}
	}
	return false
}

// stepTrace says when a step last ran, according to the journal.
type stepTrace struct {
	attempt int   // the number of the attempt, from 1
	at      int64 // when the step began, or failed permanently
	open    bool  // whether it has begun, and has no outcome
	sleep   bool
}

func (t stepTrace) before(u stepTrace) bool {
	return cmp.Or(cmp.Compare(t.attempt, u.attempt), cmp.Compare(t.at, u.at)) < 0
}

// stepTraces returns the trace of each step in a journal.
func stepTraces(events []Event) map[string]stepTrace {
	all := map[string]stepTrace{}
	attempt := 0
	for _, e := range events {
		switch {
		case e.Type == EventAttempt:
			attempt++
		case e.Type == EventRetried: // a sleep may have followed from an error that the retry has cleared
			maps.DeleteFunc(all, func(_ string, t stepTrace) bool { return t.sleep })
		case e.Type == EventError && e.Permanent:
			all[e.Step] = stepTrace{attempt: attempt, at: e.At}
		case e.Type == EventCompleted && all[e.Step].sleep: // a sleep keeps the time of its EventSleep
		case e.Type == EventCompleted:
			all[e.Step] = stepTrace{attempt: attempt, at: e.began()}
		case e.Type == EventSleep, e.leavesOpen():
			all[e.Step] = stepTrace{attempt: attempt, at: e.began(), open: true, sleep: e.Type == EventSleep}
		}
	}
	return all
}

// lastBegun returns the step that began last, as NAME#n. A step that has failed permanently counts with the time of its
// failure.
func lastBegun(events []Event, outcomes map[string]flowapi.Outcome) (slot string) {
	var open, settled stepTrace
	var lastSettled string
	for name, t := range stepTraces(events) {
		_, known := outcomes[name]
		if known && settled.before(t) {
			lastSettled = name
			settled = t
		} else if !known && t.open && open.before(t) {
			slot = name
			open = t
		}
	}

	if open.before(settled) {
		return lastSettled
	}
	return slot
}
