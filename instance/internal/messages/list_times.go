package messages

import (
	"cmp"
	"math"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// timeTest is a condition of a query that one of a message's tries has to meet.
type timeTest struct {
	step       string // empty for the attempts
	leastUs    int64
	hasFailed  bool
	from, upTo int64 // See FromMs and ToMs in [admin.MessageQuery].
	anyEnding  bool  // See [admin.MessageQuery].AnyEnding.
}

// timeTestsOf returns the conditions of a query that concern the stored times.
func timeTestsOf(q *admin.MessageQuery) (all []timeTest) {
	add := func(t timeTest) {
		t.anyEnding = q.AnyEnding
		t.from = q.FromMs
		t.upTo = cmp.Or(q.ToMs, math.MaxInt64)
		all = append(all, t)
	}

	if q.ListsSlowestFirst() {
		add(timeTest{step: q.Step, leastUs: max(1, q.SlowerThanUs)})
	}
	if q.FailedStep != "" {
		add(timeTest{step: q.FailedStep, hasFailed: true})
	}
	if q.FailedAttempt {
		add(timeTest{hasFailed: true})
	}

	hasSpan := q.FromMs > 0 || q.ToMs > 0
	if hasSpan && all == nil {
		add(timeTest{})
	}
	return all
}

// fits reports whether a try has the name, the ending and the duration of the condition, whenever it has ended.
func (t *timeTest) fits(try *record.Try) bool {
	hasEnding := try.Ending.HasFailed() || !t.hasFailed
	return try.Step == t.step && try.TookUs >= t.leastUs && hasEnding
}

// hasSpan reports whether the condition is limited to a span of time.
func (t *timeTest) hasSpan() bool { return t.from > 0 || t.upTo < math.MaxInt64 }

// isInSpan reports whether a try has ended in the span of the condition. One that is running lies in no span.
func (t *timeTest) isInSpan(try *record.Try) bool {
	if try.Ending == record.TryRunning {
		return !t.hasSpan()
	}
	return try.EndedMs >= t.from && try.EndedMs < t.upTo
}

// selectsBy reports whether a try that meets the condition selects its message, or only counts for the list's note.
func (t *timeTest) selectsBy(try *record.Try) bool {
	switch {
	case t.anyEnding, isFinal(try):
		return true
	case try.Ending == record.TryInterrupted:
		return t.hasFailed && try.Step != "" && !try.IsUnsettled
	}
	return t.hasFailed
}

// isFinal reports whether a try has reported its outcome, and is no earlier end of a run.
func isFinal(try *record.Try) bool {
	return try.Ending == record.TrySucceeded || try.Ending == record.TryFailed
}

// longest returns the microseconds of the longest try that meets the condition, or 0.
func (t *timeTest) longest(times *kinds.Times) (tookUs int64) {
	for i := range times.Tries {
		if try := &times.Tries[i]; t.fits(try) && t.isInSpan(try) && t.selectsBy(try) {
			tookUs = max(tookUs, try.TookUs)
		}
	}
	return tookUs
}

// tryCounts counts the tries of a message that fit a condition.
type tryCounts struct {
	// selecting and noted are in the span of the condition; see selectsBy. Of the former, some are interrupted.
	selecting, interrupted, noted int
	// before and after are outside the span.
	before, after int
	// omits says that the record has dropped ordinary tries that may be of the same name.
	omits bool
}

func (t *timeTest) count(times *kinds.Times) (c tryCounts) {
	c.omits = times.OmitsSteps
	if t.step == "" {
		c.omits = times.OmittedAttempts > 0
	}

	for i := range times.Tries {
		switch try := &times.Tries[i]; {
		case !t.fits(try):
		case !t.isInSpan(try) && try.EndedMs < t.from:
			c.before++
		case !t.isInSpan(try) && try.Ending != record.TryRunning:
			c.after++
		case !t.isInSpan(try):
		case !t.selectsBy(try):
			c.noted++
		case try.Ending == record.TryInterrupted:
			c.selecting++
			c.interrupted++
		default:
			c.selecting++
		}
	}
	return c
}

// countFailures returns how often a message that a condition on failures selects has failed.
func (t *timeTest) countFailures(times *kinds.Times) admin.MessageFailures {
	c := t.count(times)
	f := admin.MessageFailures{Count: c.selecting, Interrupted: c.interrupted}
	f.MayBeMore = c.omits || t.mayMiss(times.Lacks)
	if t.step == "" && c.before+c.after == 0 && !times.Lacks.Attempts { // All the dropped attempts lie in the span.
		f.Count += times.OmittedAttempts
		f.MayBeMore = false
	}
	return f
}

// mayMiss reports whether a try that is not stored might have met the condition.
func (t *timeTest) mayMiss(lacks kinds.Lacks) bool {
	switch {
	case t.step == "":
		return lacks.Attempts
	case t.hasFailed:
		return lacks.Failures
	}
	return lacks.Steps
}

// matchTimes reports whether a message meets all conditions on its times. If it does not, missed says why it might.
func (a *API) matchTimes(f *filter, m *kinds.Entry) (ok bool, missed gaps) {
	for i := range f.timeTests {
		test := &f.timeTests[i]
		times := a.timesOf(m)
		c := test.count(times)

		// A record keeps the first and the last failure, and may have dropped those between them.
		surroundsSpan := c.before > 0 && c.after > 0
		failsAround := test.hasFailed && c.omits && surroundsSpan
		mayBeSlowToo := !test.hasFailed && c.omits && c.before+c.after > 0
		isOutsideSpan := times.BeganMs >= test.upTo || m.Updated < test.from
		switch {
		case c.selecting > 0, failsAround:
		case c.noted > 0:
			missed.endings = true
		case !isOutsideSpan && (mayBeSlowToo || test.mayMiss(times.Lacks)):
			missed.times = true
		default:
			return false, gaps{}
		}
	}
	return missed == gaps{}, missed
}

// measure returns the microseconds by which a filter that lists the slowest first sorts a message.
func (a *API) measure(f *filter, m *kinds.Entry) int64 { return f.timeTests[0].longest(a.timesOf(m)) }
