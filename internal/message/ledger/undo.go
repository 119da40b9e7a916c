package ledger

import (
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// An undo is an effect that compensates for another one (profiler.Undo). The handler first stores its decision to run
// one, so that every later delivery has to carry it out.

// maxUndoResult is the size up to which the result of an undo does not count towards MaxResults, so that a message at
// its limits can still be undone.
const maxUndoResult = 2407

// permitUndo lets the handler decide for the undo with this key. A planned stop permits that too, because the next
// master has to know of an undo that the stop refuses.
func (l *Ledger) permitUndo(r *reservation, key string) (Answer, error) {
	if state := r.beginUndo(key); state != "" {
		return Answer{State: state}, nil
	}

	if err := l.save(r); err != nil {
		r.withdrawUndo(key)
		return Answer{}, err
	}
	return Answer{term: r.term}, nil
}

// endUndo stores the decision that permitUndo has permitted, or withdraws it. The write is committed with whatever
// follows it.
func (l *Ledger) endUndo(r *reservation, c *Call) error {
	hasChanged := false
	switch c.Mode {
	case Completed:
		hasChanged = r.decideUndo(codec.UndoIn(&record.Effect{ID: c.EffectID, Result: c.Result}))
	case Withdrawn:
		hasChanged = r.withdrawUndo(c.EffectID)
	}

	if !hasChanged {
		return nil
	}
	return l.save(r)
}

// beginUndo notes that the handler is about to decide for the undo with this key. If it must not, beginUndo returns the
// state for the answer.
func (r *reservation) beginUndo(key string) (state AnswerState) {
	i := r.undoIndex(key)
	switch {
	case i >= 0 && r.Undos[i].Encoded != nil:
		return AnswerCompleted
	case i < 0 && len(r.Undos) >= MaxEffects:
		return Full
	case i < 0:
		i = len(r.Undos)
		r.Undos = append(r.Undos, record.Undo{Key: key, Order: r.NextOrder()})
	}

	r.Undos[i].Tries++
	r.Undos[i].Outer = true
	r.flagFollowed("")
	return ""
}

// decideUndo completes the decision that beginUndo has begun, and reports whether that has changed the record.
func (r *reservation) decideUndo(decided record.Undo) bool {
	i := r.undoIndex(decided.Key)
	if i < 0 || r.Undos[i].Encoded != nil {
		return false
	}

	u := &r.Undos[i]
	u.Name, u.ID = decided.Name, decided.ID
	u.Encoded = decided.Encoded
	return true
}

// withdrawUndo takes beginUndo back, and reports whether that has changed the record.
func (r *reservation) withdrawUndo(key string) bool {
	i := r.undoIndex(key)
	if i < 0 || r.Undos[i].Encoded != nil {
		return false
	}

	r.Undos[i].Tries--
	if r.Undos[i].Tries == 0 {
		r.Undos = slices.Delete(r.Undos, i, i+1)
	}
	return true
}

func (r *reservation) undoIndex(key string) int {
	return slices.IndexFunc(r.Undos, func(u record.Undo) bool { return u.Key == key })
}

// owesUndo reports whether the workflow's message with this id is in flight, and has an undo that has not succeeded
// yet. The caller holds the store's lock.
func (l *Ledger) owesUndo(workflow, id string) bool {
	r, _ := l.find(workflow, id) // an error means that the message has no record
	return checkReplaceable(&r) != nil
}

// checkReplaceable returns an error if a new message with the same id must not replace a record yet. That is so
// while this message is in flight, and has an undo that has not succeeded.
func checkReplaceable(r *record.Record) error {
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
	r.Owed = ""
	if end.Mode == Failed {
		r.Owed = end.Owed
		return nil
	}

	r.Owed = r.OwedUndo()
	if r.Owed == "" {
		return nil
	}

	err := fmt.Errorf("%w: the handler has not called %q again", delivery.ErrUndoOwed, r.Owed)
	end.Mode = Failed
	end.Error = err.Error()
	return err
}

// hasRoomFor reports whether the message may have one more effect. Those of its undos do not count.
func (r *reservation) hasRoomFor(n effectName) bool {
	return len(r.Effects)+len(r.Checkpoints)-len(r.Undos) < MaxEffects || r.IsUndo(n.name, n.id)
}
