package runs

import "maps"

// unhandled has the steps that have failed permanently, and that a retry runs again, with the times of their errors.
// The workflow has handled an error once a step that began after it has completed, such as a refund. A step that
// already ran in parallel does not count.
type unhandled map[string]int64

// note takes the next event of a journal.
func (u unhandled) note(e *Event) {
	switch {
	case e.Type == EventError && e.Permanent:
		u[e.Step] = e.At
	case e.Type == EventCompleted:
		began := e.At - e.TookUs/1000
		maps.DeleteFunc(u, func(slot string, at int64) bool { return at <= began || slot == e.Step })
	case e.Type == EventAttempt: // all that follows begins later, by whichever clock
		for slot := range u {
			u[slot] = 0
		}
	}
}

// Handled returns the last step that has failed permanently if a retry would not run it again, and otherwise "".
func Handled(events []Event) (slot string) {
	failed := unhandled{}
	for _, e := range events {
		failed.note(&e)
		if e.Type == EventError && e.Permanent {
			slot = e.Step
		} else if e.Type == EventCompleted && e.Step == slot {
			slot = ""
		}
	}
	if _, again := failed[slot]; again {
		return ""
	}
	return slot
}
