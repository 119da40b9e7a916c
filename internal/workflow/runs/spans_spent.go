package runs

import "time"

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
}

// add accounts for the next event, which has happened at the given time.
func (s *spentTime) add(e *Event, at int64) {
	switch {
	case e.Type == EventRetried: // The time of a retried run begins anew.
		*s = spentTime{}
		return
	case e.Type == EventAttempt:
		s.attemptBegan = at
		return
	case e.Type == EventInterrupted && s.openWaits == 0: // A step may have run, although its start was not stored.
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
		return s.waited
	}
	return s.waited + microsOrZero(now.UnixMicro()-s.waitsSince)
}

// microsOrZero converts a difference of times, which is negative if the clocks of two masters differ.
func microsOrZero(us int64) time.Duration { return time.Duration(max(0, us)) * time.Microsecond }
