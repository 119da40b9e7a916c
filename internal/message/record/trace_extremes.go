package record

import "slices"

// Omission says which timings a trace lacks. Its values are stored.
type Omission uint8

// These are the omissions. The extremes of a step's name are its longest try, and its first and its last failure.
const (
	OmitsNothing Omission = iota
	OmitsOrdinary
	OmitsExtremes
)

// Thin makes room after a step with this name has ended. Beyond AllTimings it drops a try of that name that is no
// extreme. If the extremes alone reach MaxTimings, it drops the shortest try, and spares the failures if it can.
func (t *Trace) Thin(name string, attempt uint32) {
	if len(t.Timings) <= AllTimings {
		return
	}

	if i := t.ordinaryTry(name, attempt); i >= 0 {
		t.Timings = slices.Delete(t.Timings, i, i+1)
		t.Omits = max(t.Omits, OmitsOrdinary)
	} else if len(t.Timings) >= MaxTimings {
		t.dropShortest(attempt)
	}
}

// isOver reports whether a step is no longer in progress during the given attempt.
func (t *Timing) isOver(attempt uint32) bool { return t.Outcome != "" || t.Attempt < attempt }

// ordinaryTry returns the index of a try with this name that is no extreme, or -1. It prefers the oldest try of an
// earlier attempt, and then the newest one, so that the beginning of the last attempt stays whole.
func (t *Trace) ordinaryTry(name string, attempt uint32) int {
	tries := make([]int, 0, MaxTimings)
	longest := -1
	firstFailure := -1
	lastFailure := -1

	for i := range t.Timings {
		s := &t.Timings[i]
		if s.Name != name || !s.isOver(attempt) {
			continue
		}

		tries = append(tries, i)
		if longest < 0 || s.Took > t.Timings[longest].Took {
			longest = i
		}
		if s.Outcome != Completed {
			lastFailure = i
		}
		if firstFailure < 0 {
			firstFailure = lastFailure
		}
	}

	tries = slices.DeleteFunc(tries, func(i int) bool { return i == longest || i == firstFailure || i == lastFailure })
	switch {
	case len(tries) == 0:
		return -1
	case t.Timings[tries[0]].Attempt < attempt:
		return tries[0]
	}
	return tries[len(tries)-1]
}

// dropShortest drops the least informative of the steps that have ended. At least one has.
func (t *Trace) dropShortest(attempt uint32) {
	worth := func(s *Timing) int64 {
		if s.Outcome == Completed {
			return s.Took
		}
		return s.Took + 1<<60
	}

	least := -1
	for i := range t.Timings {
		s := &t.Timings[i]
		if s.isOver(attempt) && (least < 0 || worth(s) < worth(&t.Timings[least])) {
			least = i
		}
	}

	t.Timings = slices.Delete(t.Timings, least, least+1)
	t.Omits = OmitsExtremes
}
