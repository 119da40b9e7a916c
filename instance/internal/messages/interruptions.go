package messages

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A master that is killed cannot store the end of its attempts. The history of the terms knows that time.

// termTolerance is how long after the start of an attempt its term may seem to begin. The two times can come from
// different clocks, and a slave notices a term only by a heartbeat.
const termTolerance = 5 * time.Second

// dateInterruptions sets the time of each interruption in a description that the end of a term explains.
func (a *API) dateInterruptions(ctx context.Context, d *admin.MessageDetail) {
	terms := sync.OnceValue(func() []admin.Term {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		return a.cfg.Terms(ctx)
	})

	for _, events := range [][]admin.MessageEvent{d.Story, d.Timeline} {
		var attempt admin.MessageEvent
		var lastSeen time.Time // The attempt is known to have run until then.
		for i, e := range events {
			if e.Type == admin.EventAttempt {
				attempt = e
			}

			isOfAttempt := e.Type == admin.EventAttempt || e.TookUs > 0
			if isOfAttempt && e.Time != nil {
				lastSeen = e.Time.Add(time.Duration(e.TookUs) * time.Microsecond)
			}
			if e.Type == admin.EventInterrupted && attempt.Time != nil {
				events[i].Time = endOfAttempt(&attempt, lastSeen, events[i+1:], terms())
			}
		}
	}
}

// endOfAttempt returns the end of the term in which an interrupted attempt has run. It returns nil if that is unknown,
// or if the later events show that the attempt has ended before its term, as it does when only its program dies.
func endOfAttempt(
	attempt *admin.MessageEvent, lastSeen time.Time, later []admin.MessageEvent, terms []admin.Term,
) *admin.Time {
	i := indexOfTerm(terms, attempt.Instance, attempt.Time.Time)
	if i < 0 || terms[i].To == nil {
		return nil
	}

	end := terms[i].To.Time
	next := slices.IndexFunc(later, func(e admin.MessageEvent) bool { return e.Time != nil })
	if next >= 0 && later[next].Time.Before(end) {
		if on := later[next].Instance; on == "" || on == attempt.Instance {
			return nil
		}
		end = later[next].Time.Time // The next master has begun before this instance noticed the end.
	}

	if end.Before(lastSeen) {
		end = lastSeen
	}
	return &admin.Time{Time: end.UTC()}
}

// indexOfTerm returns the index of the term in which an instance was master at a time, or -1.
func indexOfTerm(terms []admin.Term, instance string, at time.Time) int {
	for _, tolerance := range []time.Duration{0, termTolerance} {
		i := slices.IndexFunc(terms, func(t admin.Term) bool {
			hasBegun := !t.From.After(at.Add(tolerance))
			hasEnded := t.To != nil && t.To.Before(at.Add(-tolerance))
			return t.Instance == instance && hasBegun && !hasEnded
		})
		if i >= 0 {
			return i
		}
	}
	return -1
}
