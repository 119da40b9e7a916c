package ledger

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// An undo is an effect that compensates for another one (profiler.Undo). The journal records that an effect is an undo
// in a separate entry, the mark. A mark is stored as a completed effect, whose result is the name and the id of the
// undo.
const (
	markName   = "(undo)"
	markIDSize = 36
	// maxMark is the greatest size of a mark's result. JSON needs up to six bytes for one byte of a name.
	maxMark = 2*6*MaxName + len(`["",""]`)
)

// ErrUndoOwed is wrapped by the error of a delivery that an undo keeps from ending.
var ErrUndoOwed = errors.New("an undo is owed")

// MarkOf returns the entry, called a mark, which records in a journal that the effect with this name and id is an undo.
// It has the form of a completed effect.
func MarkOf(name, id string) Result {
	value, _ := json.Marshal([2]string{name, id}) // strings can always be encoded
	return Result{Name: markName, ID: Key("", "", "", name, id), Value: value}
}

// IsMark reports whether the entry with this name and id is a mark. A mark is stored among the effects, but only
// records that the handler has called an undo. Users never see it.
func IsMark(name, id string) bool { return name == markName && len(id) == markIDSize }

// IsMark reports whether e is no real effect, but an entry which records that the handler has called an undo.
func (e Effect) IsMark() bool { return IsMark(e.Name, e.ID) }

// Marks decodes a mark, the entry which records that the handler has called an undo. It returns the name and the id of
// that undo. ok is false if r is the result of an ordinary effect.
func (r Result) Marks() (name, id string, ok bool) {
	if !IsMark(r.Name, r.ID) {
		return "", "", false
	}
	var undo [2]string
	err := json.Unmarshal(r.Value, &undo)
	return undo[0], undo[1], err == nil && undo[0] != ""
}

// Undos returns the undos (compensating effects) that the handler has called, in that order. An undo that has not begun
// yet has 0 in Tries.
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
			undo.Name = name
			undo.ID = id
			undos = append(undos, undo)
		}
	}
	return undos
}

// OwedUndo returns the name of an undo (a compensating effect) that the handler has called, and that has not succeeded
// yet, or "". No delivery can end the message until then.
func (r *Record) OwedUndo() string {
	if r.Stage() == StageDone { // a done message may still list a mark, but no longer its undo
		return ""
	}
	for _, undo := range r.Undos() {
		if undo.State != EffectCompleted {
			return undo.Name
		}
	}
	return r.Owed
}

// owesUndo reports whether the workflow's message with this id is in flight, and has an undo that has not succeeded
// yet. The caller holds the store's lock.
func (l *Ledger) owesUndo(workflow, id string) bool {
	r, _ := l.find(workflow, id) // an error means that the message has no record
	return r.checkReplaceable() != nil
}

// checkReplaceable returns an error if a new message with the same id must not replace this record yet. That is so
// while this message is in flight, and has an undo that has not succeeded.
func (r *Record) checkReplaceable() error {
	name := r.OwedUndo()
	if name == "" || !r.Stage().IsInFlight() {
		return nil
	}

	cancel := shell.Interlok("messages cancel").Then(shell.DoubleQuoted(r.Key))
	return shell.Errorf("an earlier message with this id owes the undo %q; undo it by hand, and end it with %s, "+
		"which lets the new message run", name, cancel)
}

// failIfUndoIgnored handles a delivery that wants to end its message although an undo is still to run. It turns that
// end into a failure, and returns why. Package profiler sends no such end.
func (r *reservation) failIfUndoIgnored(end *Call) error {
	if end.Mode == Failed {
		r.Owed = end.Owed
		return nil
	}

	r.Owed = "" // OwedUndo would return it.
	r.Owed = r.OwedUndo()
	if r.Owed == "" {
		return nil
	}

	err := fmt.Errorf("%w: the handler has not called %q again", ErrUndoOwed, r.Owed)
	end.Mode = Failed
	end.Error = err.Error()
	return err
}

// isUndo reports whether the journal says that the effect n is an undo, which compensates for another effect.
func (r *reservation) isUndo(n effectName) bool {
	return r.marks > 0 && r.effectIndex(effectName{markName, Key("", "", "", n.name, n.id)}) >= 0
}

// isUndoOrMark reports whether an effect is an undo, or the entry that records the call of one (a mark). These do not
// count towards the limits of effects and results, so that a message at its limits can still be undone.
func (r *reservation) isUndoOrMark(n effectName) bool { return IsMark(n.name, n.id) || r.isUndo(n) }

// hasRoomFor reports whether the message may have one more effect. It can have as many undos as other effects.
func (r *reservation) hasRoomFor(n effectName) bool {
	if IsMark(n.name, n.id) {
		return r.marks < MaxEffects
	}

	// Each undo takes up to two entries: the decision, and the effect itself.
	return len(r.Effects)-2*r.marks < MaxEffects || r.isUndo(n)
}
