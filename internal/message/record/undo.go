package record

import "slices"

// Undo is the handler's decision to run an effect that compensates for another one (profiler.Undo). That effect is
// listed among the others once it has begun.
type Undo struct {
	// Name and ID are those of the compensating effect. They are empty until the decision is complete.
	Name, ID string
	// Order is the place of the decision; see Effect.Order.
	Order int
	// Key identifies the undo even before its decision is complete. Tries counts the deliveries that have begun that.
	Key   string
	Tries uint32

	// The codec keeps Encoded and Outer, so that it need not encode the names for each write.
	Encoded []byte
	Outer   bool
}

// IsDecided reports whether the decision is complete, so that the undo has to run.
func (u Undo) IsDecided() bool { return u.Name != "" }

// HasUndo reports whether the handler has called an undo.
func (r *Record) HasUndo() bool { return slices.ContainsFunc(r.Undos, Undo.IsDecided) }

// IsUndo reports whether the effect with this name and id compensates for another one.
func (r *Record) IsUndo(name, id string) bool {
	for i := range r.Undos {
		if u := &r.Undos[i]; u.ID == id && u.Name == name {
			return true
		}
	}
	return false
}

// UndoEffects returns the effects of the undos that the handler has called, in that order. One that has not begun yet
// has 0 in Tries.
func (r *Record) UndoEffects() (all []Effect) {
	if len(r.Undos) == 0 {
		return nil
	}

	begun := make(map[[2]string]Effect, len(r.Effects))
	for _, e := range r.Effects {
		begun[[2]string{e.Name, e.ID}] = e
	}

	for _, u := range r.Undos {
		if u.IsDecided() {
			e := begun[[2]string{u.Name, u.ID}]
			e.Name = u.Name
			e.ID = u.ID
			all = append(all, e)
		}
	}
	return all
}

// OwedUndo returns the name of an undo (a compensating effect) that the handler has called, and that has not succeeded
// yet, or "". No delivery can end the message until then.
func (r *Record) OwedUndo() string {
	if r.Stage() == StageDone { // A done message may still list an undo, but no longer its effect.
		return ""
	}
	for _, undo := range r.UndoEffects() {
		if undo.State != EffectCompleted {
			return undo.Name
		}
	}
	return r.Owed
}

// CoveredIDs returns the ids of the effects that an undo has reversed. That needs an undo that has succeeded with the
// same id, and exactly one other effect with that id.
func (r *Record) CoveredIDs() map[string]bool {
	undos := r.UndoEffects()
	if len(undos) == 0 {
		return nil
	}

	others := map[string]int{}
	for _, e := range r.Effects {
		others[e.ID]++
	}
	for _, undo := range undos {
		if undo.Tries > 0 {
			others[undo.ID]--
		}
	}

	covered := map[string]bool{}
	for _, undo := range undos {
		if undo.ID != "" && undo.State == EffectCompleted {
			covered[undo.ID] = others[undo.ID] == 1
		}
	}
	return covered
}
