package mirror

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file detects the producers that may publish a message a second time. The mark stays on the step until the step
// is removed from the message. So a step whose fence was refused, and which never ran, leaves no mark.

// isRepeat reports whether s, which begins now, is a producer that may have published the message before. Calls within
// one attempt publish different things, unless one of them has failed.
func (f *flight) isRepeat(s Step) bool {
	if !s.Publish() {
		return false
	}
	return f.diverged || f.Redone || slices.ContainsFunc(f.steps, func(o step) bool {
		failed := o.Phase != profiler.Started && o.Phase != profiler.Completed
		isSameProducer := o.Publish() && o.Name == s.Name
		return isSameProducer && (o.Attempt < s.Attempt || failed)
	})
}

// markRedone records that a workflow begins a message that it has completed before. A done message no longer lists what
// it has published, so each producer now counts as repeated. That includes the producers that are listed already,
// because a fence can arrive before the event of the workflow's start.
func (f *flight) markRedone() {
	f.Redone = true
	for i := range f.steps {
		f.steps[i].repeats = f.steps[i].Publish()
	}
}

// markOverlapRepeats handles a second attempt that begins, at the given order, while the message is still in flight.
// Fenced steps of that attempt may have been recorded before its start. They are marked as repeats if the first attempt
// has called the same producer.
func (f *flight) markOverlapRepeats(order uint32) {
	for i := range f.steps {
		s := &f.steps[i]
		isOfSecondAttempt := s.flight == f.number && s.Order > order
		if isOfSecondAttempt && s.Publish() && len(s.parcels) == 0 {
			s.repeats = s.repeats || slices.ContainsFunc(f.steps, func(o step) bool {
				return o.Name == s.Name && o.Publish() && o.Order < order
			})
		}
	}
}

// markRetries marks as repeats the later calls of the producer that has failed at the given index. Mirror.Fence may
// have recorded them before the event of that failure arrived.
func (f *flight) markRetries(failed int) {
	for i := failed + 1; i < len(f.steps); i++ {
		s := &f.steps[i]
		isOpenPublish := s.Publish() && s.Phase == profiler.Started
		if isOpenPublish && s.Name == f.steps[failed].Name && len(s.parcels) == 0 {
			s.repeats = true
		}
	}
}

// keepRepeatMark is called before the step s is removed from the message. If s may have published the message a second
// time, its producer is added to f.Repeated, so that this fact is not lost.
func (f *flight) keepRepeatMark(s *step) { f.Repeated = withRepeat(f.Repeated, s) }

// repeated returns the names of the producers that were repeated, in any attempt.
func (f *flight) repeated() []string {
	names := f.Repeated
	for i := range f.steps {
		names = withRepeat(names, &f.steps[i])
	}
	return names
}

// withRepeat returns names with the producer of s added, if s may publish the message a second time.
func withRepeat(names []string, s *step) []string {
	if !s.repeats || slices.Contains(names, s.Name) {
		return names
	}
	return withName(names, s.Name)
}
