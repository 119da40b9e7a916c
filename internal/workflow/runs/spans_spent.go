package runs

import (
	"cmp"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// spentTime says how a run has spent its time. It follows from the events of the journal alone, so that a new master
// arrives at the same figures. Its points in time are microseconds since 1970.
type spentTime struct {
	// inSteps is for how long at least one step ran or may have run, and lastStepEnd is when the last one has ended.
	inSteps      time.Duration
	lastStepEnd  int64
	attemptBegan int64

	// waited is the time of the sleeps and waits that have ended. The open ones count from waitsSince, which is when
	// the last step has ended, or the last wait has begun or ended.
	waited     time.Duration
	openWaits  int
	waitsSince int64

	// started is the start of the run, and counted the time from then to its last end. The other fields begin anew at
	// such an end. idleSince is that start or end, until the next attempt begins.
	started, idleSince int64
	counted            time.Duration
}

// spentIn returns how the run with this journal has spent its time.
func spentIn(events []Event) (s spentTime) {
	for i := range events {
		s.add(&events[i], events[i].At*1000)
	}
	return s
}

// describe divides the time of a run that lasts until now. The run lasts at least as long as its steps, even if the
// clocks of its masters disagree.
func (s *spentTime) describe(run *meter.Run, now time.Time) {
	run.CountedTime = s.counted
	run.Took = max(run.Took, s.counted+s.inSteps)
	run.Waited = s.waitedUntil(now)
	run.SetRemainder(s.inSteps)
}

// add accounts for the next event, which has happened at the given time.
func (s *spentTime) add(e *Event, at int64) {
	switch {
	case e.Type == EventStarted:
		*s = spentTime{started: at, idleSince: at}
		return
	case e.EndsRun():
		*s = spentTime{started: s.started, idleSince: at, counted: microsOrZero(at - s.started)}
		return
	case e.Type == EventAttempt:
		s.attemptBegan = at
		s.waited += s.idleUntil(at)
		s.idleSince = 0
		return
	case e.Type == EventInterrupted && s.openWaits == 0: // A step may have run, although its start was not stored.
		at = cmp.Or(e.Ended*1000, at)
		s.inSteps += microsOrZero(at - max(s.attemptBegan, s.waitsSince))
		s.lastStepEnd = at
	case e.TookUs > 0: // Parallel steps count once.
		s.inSteps += microsOrZero(min(e.TookUs, at-s.lastStepEnd))
		s.lastStepEnd = at
	case e.Type == EventSleep:
		s.openWaits++
	case e.Type == EventCompleted && s.openWaits > 0: // Unlike a step, a wait ends without a duration.
		s.waited += microsOrZero(at - s.waitsSince)
		s.openWaits--
	default:
		return
	}

	s.waitsSince = at
}

// waitedUntil returns the time of all sleeps and waits, including the open ones.
func (s *spentTime) waitedUntil(now time.Time) time.Duration {
	if s.openWaits == 0 {
		return s.waited + s.idleUntil(now.UnixMicro())
	}
	return s.waited + microsOrZero(now.UnixMicro()-s.waitsSince)
}

// idleUntil returns for how long the run has waited for its first attempt, or for the first one after an end. A wait of
// less than a millisecond is only the rounding of the journal's times.
func (s *spentTime) idleUntil(at int64) time.Duration {
	if s.idleSince == 0 {
		return 0
	}
	return microsOrZero(at - s.idleSince).Truncate(time.Millisecond)
}

// microsOrZero converts a difference of times, which is negative if the clocks of two masters differ.
func microsOrZero(us int64) time.Duration { return time.Duration(max(0, us)) * time.Microsecond }
