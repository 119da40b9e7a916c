package messages

import (
	"cmp"
	"math"
	"slices"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// timeTest is a condition of a query that one of a message's tries has to meet.
type timeTest struct {
	step       string // empty for the attempts
	leastUs    int64
	hasFailed  bool
	from, upTo int64 // See FromMs and ToMs in [admin.MessageQuery].
}

// anyAttempt accepts each attempt that has ended.
var anyAttempt = timeTest{upTo: math.MaxInt64}

// timeTestsOf returns the conditions of a query that concern the stored times.
func timeTestsOf(q *admin.MessageQuery) (all []timeTest) {
	add := func(t timeTest) {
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

// accepts reports whether a try meets the condition.
func (t *timeTest) accepts(try kinds.Try) bool {
	isInSpan := try.EndedMs >= t.from && try.EndedMs < t.upTo
	hasOutcome := try.HasFailed || !t.hasFailed
	isSlowTryOfStep := try.Step == t.step && try.TookUs >= t.leastUs
	return isSlowTryOfStep && hasOutcome && isInSpan
}

// longest returns the microseconds of the longest try that meets the condition, or 0.
func (t *timeTest) longest(times *kinds.Times) (tookUs int64) {
	for _, try := range times.Tries {
		if t.accepts(try) {
			tookUs = max(tookUs, try.TookUs)
		}
	}
	return tookUs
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

// matchTimes reports whether a message meets all conditions on its times. lacksTimes says that it does not, but that
// it might with the times that are not stored.
func (a *API) matchTimes(f *filter, m *kinds.Entry) (ok, lacksTimes bool) {
	beganLater := f.ToMs > 0 && m.Attempts <= 1 && m.Started >= f.ToMs
	isOutsideSpan := beganLater || m.Updated < f.FromMs

	for i := range f.timeTests {
		test := &f.timeTests[i]
		times := a.timesOf(m)
		if slices.ContainsFunc(times.Tries, test.accepts) {
			continue
		}
		if isOutsideSpan || !test.mayMiss(times.Lacks) {
			return false, false
		}
		lacksTimes = true
	}
	return !lacksTimes, lacksTimes
}

// measure returns the microseconds by which a filter that lists the slowest first sorts a message.
func (a *API) measure(f *filter, m *kinds.Entry) int64 { return f.timeTests[0].longest(a.timesOf(m)) }
