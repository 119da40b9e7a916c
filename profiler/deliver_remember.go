package profiler

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// Remember makes [Step.Deliver] recognise a message of this workflow for at least d after it has ended, in place of
// seven days. Unlike that default, it also outlasts an expiry of the cache. Each message whose record is gone takes
// about 23 bytes, which are freed after d. If failover.cache.max.bytes leaves no room, the oldest are forgotten early,
// and the status warns of that.
//
// The cluster learns d with the workflow's first delivery, and applies it to all messages of the workflow that it still
// knows. If a later release of the program shortens or removes the time, that takes effect when d has passed since the
// last delivery with d.
//
// With [Step.Begin] and [Step.Do], Remember applies to a workflow made with [Once]. It has no effect, and logs a
// warning, on any other step, and if d is less than a second. Remember(0) is the same as no option.
func Remember(d time.Duration) StepOption {
	return func(s *Step) { s.remember = min(d, archive.MaxTime) }
}

// checkRemember drops the option Remember from a new step on which it can have no effect.
func (s *Step) checkRemember() {
	switch {
	case s.remember == 0:
		return
	case s.kind != Workflow:
		s.warnOfRemember("it is no workflow; pass the option to Profiler.Workflow")
	case s.remember < archive.MinTime:
		s.warnOfRemember("its time is less than a second; write it like 72*time.Hour")
	default:
		return
	}
	s.remember = 0
}

// warnOfRemember logs why Remember is ignored, once for each name and reason.
func (s *Step) warnOfRemember(why string) {
	if _, warned := s.profiler.warnedOfRemember.LoadOrStore([2]string{s.name, why}, nil); !warned {
		s.profiler.warn("profiler: Remember has no effect on the step " + s.name + ": " + why)
	}
}
