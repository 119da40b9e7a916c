package ledger

import (
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// An undo is an effect that compensates for another one (profiler.Undo). The handler first stores its decision to run
// one, so that every later delivery has to carry it out.

// maxUndoResult is the size up to which the result of an undo does not count towards MaxResults, so that a message at
// its limits can still be undone.
const maxUndoResult = 2407

// noteUndo carries out call.Undo. Like an end, it is recorded in a planned stop and after the lease has expired,
// because the next master has to know of an undo that this one refuses.
func (l *Ledger) noteUndo(r *reservation, c *call.Undo) Answer {
	undo := codec.NewUndo(c.Name, c.ID)
	i := slices.IndexFunc(r.Undos, func(u record.Undo) bool { return u.Key == undo.Key })
	switch {
	case r.Stage() == record.StageCancelled:
		return Answer{State: Cancelled}
	case i < 0 && len(r.Undos) >= MaxEffects:
		return Answer{State: Full}
	case i < 0:
		undo.Order = r.NextOrder()
		r.Undos = append(r.Undos, undo)
	case !r.Undos[i].IsDecided(): // Up to 0.14.0, a decision had a start of its own, after which it could be cut off.
		undo.Order = r.Undos[i].Order
		undo.Tries += r.Undos[i].Tries
		r.Undos[i] = undo
	}

	r.flagFollowed(record.Part{})
	_ = l.saveOrShare(r) // The start of the undo writes the record again, and fails in the same way.
	return Answer{}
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
func (r *reservation) failIfUndoIgnored(end *call.End) error {
	r.Owed = ""
	if end.Outcome == call.Failed {
		r.Owed = end.Owed
		return nil
	}

	r.Owed = r.OwedUndo()
	if r.Owed == "" {
		return nil
	}

	err := fmt.Errorf("%w: the handler has not called %q again", delivery.ErrUndoOwed, r.Owed)
	end.Outcome = call.Failed
	end.Error = err.Error()
	return err
}

// hasRoomFor reports whether the message may have one more effect. Those of its undos do not count.
func (r *reservation) hasRoomFor(n effectName) bool {
	return len(r.Effects)+len(r.Checkpoints)-len(r.Undos) < MaxEffects || r.IsUndo(n.name, n.id)
}
