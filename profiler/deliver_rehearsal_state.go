package profiler

import (
	"cmp"
	"fmt"
)

// rehearsal is what one run of a handler knows of its rehearsal.
type rehearsal struct {
	// restarts counts the earlier runs in this delivery. It never changes.
	restarts int

	// The mutex of the attempt guards the fields below.

	// place says where the run is in its work, such as `after the effect "charge"`. It is empty until new work has
	// completed.
	place string
	// unstored names the first effect of the run whose try has left no stored outcome, so that a restart could repeat
	// it. A later success does not clear the name, because a handler that retries might retry an interruption for ever.
	unstored string
	// wasParallel says that an interruption was left out, because it would have cancelled other work of the handler.
	wasParallel bool
	// aroundNew has the effects directly inside which another effect has completed in this run.
	aroundNew map[*effect]bool
	// history is what this run is compared with.
	history runHistory
}

// isDue reports whether the run has completed new work, and may be interrupted for that. It is false for nil.
func (r *rehearsal) isDue() bool { return r != nil && r.place != "" && r.restarts < maxInterruptions }

// moveTo sets the place of the run, and returns the former one.
func (r *rehearsal) moveTo(place string) (before string) {
	before = r.place
	r.place = place
	return before
}

// noteParallel records that an interruption is left out, because other work of the handler is running.
func (r *rehearsal) noteParallel() { r.wasParallel = true }

// noteEnd records the end of an effect or a part, which has run directly inside around, unless that is nil.
func (r *rehearsal) noteEnd(e, around *effect, isStored bool) {
	switch {
	case !isStored:
		r.unstored = cmp.Or(r.unstored, e.name)
	case !e.nested && e.part != nil:
		r.place = fmt.Sprintf("after Each %q", e.name)
	case !e.nested:
		r.place = fmt.Sprintf("after the effect %q", e.name)
	case e.part == nil: // The effects inside parts are left out, because there may be any number.
		r.aroundNew[around] = true
	}
}

// hasNewInside reports whether another effect has completed directly inside e in this run.
func (r *rehearsal) hasNewInside(e *effect) bool { return r.aroundNew[e] }

// notRehearsed returns the sentence which says that the work of this run stays unrehearsed.
func (r *rehearsal) notRehearsed(why string) string {
	if r.restarts == 0 {
		return "the message is not rehearsed, because " + why
	}
	return "the work after the handler's last restart is not rehearsed, because " + why
}
