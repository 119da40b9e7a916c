package mirror

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// A publish is in doubt if its producer has failed or never ended, so that its outcome is unknown. Any workflow can
// finish a message, but only the workflow that has left a publish in doubt is assumed to know its outcome. So the
// message keeps that publish until this workflow has completed, or the producer has succeeded.

// inheritDoubt notes which workflow has left a publish with an unknown outcome in old, the earlier version of the
// message.
func (f *flight) inheritDoubt(old *Message) {
	if old.Unsettled() {
		f.doubtOf = cmp.Or(old.doubtOf, old.Workflow)
	}
}

// keepsDoubt reports whether the step s stays with the message although a workflow has completed it. It does if another
// workflow has left its outcome unknown, and its producer has not succeeded since.
func (f *flight) keepsDoubt(s step) bool {
	isInheritedDoubt := s.inherited && s.Phase != profiler.Completed
	if f.doubtOf == "" || !isInheritedDoubt || slices.Contains(f.DoneBy, f.doubtOf) {
		return false
	}
	return !slices.ContainsFunc(f.steps, func(o step) bool {
		return !o.inherited && o.Name == s.Name && o.Phase == profiler.Completed
	})
}
