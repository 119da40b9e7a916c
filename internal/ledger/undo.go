package ledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// An undo is an effect for which the message has a mark. The mark is stored as a completed effect, whose result is the
// name and the id of the undo. A flag would not do, because a master of 0.5.0 drops unknown flags from a journal.
const (
	markName   = "(undo)"
	markIDSize = 36
	// maxMark is the greatest size of a mark's result. JSON needs up to six bytes for one.
	maxMark = 2*6*MaxName + len(`["",""]`)
)

// ErrUndoOwed is wrapped by the error of a delivery that an undo keeps from ending.
var ErrUndoOwed = errors.New("an undo is owed")

// MarkOf returns the mark of the undo with this name and id.
func MarkOf(name, id string) Result {
	value, _ := json.Marshal([2]string{name, id}) // strings can always be encoded
	return Result{Name: markName, ID: Key("", "", "", name, id), Value: value}
}

// IsMark reports whether the effect with this name and id is the mark of an undo. Users never see a mark.
func IsMark(name, id string) bool { return name == markName && len(id) == markIDSize }

// IsMark reports whether the effect is the mark of an undo.
func (e Effect) IsMark() bool { return IsMark(e.Name, e.ID) }

// Marks returns the undo of which r is the mark. ok is false for other results.
func (r Result) Marks() (name, id string, ok bool) {
	if !IsMark(r.Name, r.ID) {
		return "", "", false
	}
	var undo [2]string
	err := json.Unmarshal(r.Value, &undo)
	return undo[0], undo[1], err == nil && undo[0] != ""
}

// Undos returns the undos that the handler has called, in that order. One that has not begun has no tries.
func (r *Record) Undos() (undos []Effect) {
	if !slices.ContainsFunc(r.Effects, Effect.IsMark) {
		return nil
	}
	begun := make(map[effectName]Effect, len(r.Effects))
	for _, e := range r.Effects {
		begun[effectName{e.Name, e.ID}] = e
	}
	for _, e := range r.Effects {
		if name, id, ok := (Result{Name: e.Name, ID: e.ID, Value: e.Result}).Marks(); ok {
			undo := begun[effectName{name, id}]
			undo.Name, undo.ID = name, id
			undos = append(undos, undo)
		}
	}
	return undos
}

// OwedUndo returns the name of an undo that keeps the message from ending, or "".
func (r *Record) OwedUndo() string {
	if r.State == StateDone { // it may list a mark, and no longer its undo
		return ""
	}
	for _, undo := range r.Undos() {
		if undo.State != EffectCompleted {
			return undo.Name
		}
	}
	return r.Owed
}

// holdForUndo turns the end of a delivery into a failure while an undo is owed, and then returns why. Package profiler
// sends no such end, but a program that was put back to a version without the undo does.
func (r *Record) holdForUndo(end *Call) error {
	if r.Owed = ""; end.Mode == Failed {
		r.Owed = end.ID
		return nil
	}
	name := r.OwedUndo()
	if name == "" {
		return nil
	}
	err := fmt.Errorf("%w: the handler has not called %q again", ErrUndoOwed, name)
	end.Mode, end.Text, r.Owed = Failed, err.Error(), name
	return err
}

// isUndo reports whether the message has a mark for this effect.
func (r *reservation) isUndo(n effectName) bool {
	return r.marks > 0 && r.effect(effectName{markName, Key("", "", "", n.name, n.id)}) >= 0
}

// isExempt reports whether an effect is an undo or a mark. These do not count towards the limits of effects and
// results, so that a message at its limits can be undone.
func (r *reservation) isExempt(n effectName) bool { return IsMark(n.name, n.id) || r.isUndo(n) }

// hasRoomFor reports whether the message may have one more effect. It can have as many undos as other effects.
func (r *reservation) hasRoomFor(n effectName) bool {
	if IsMark(n.name, n.id) {
		return r.marks < MaxEffects
	}
	return len(r.Effects)-2*r.marks < MaxEffects || r.isUndo(n)
}
