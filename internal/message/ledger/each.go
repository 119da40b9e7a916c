package ledger

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A part of profiler.Each is an effect with Effect.IsPart. When it completes, its entry and those of the effects
// inside it are folded into a [record.Checkpoint], in the same write. So a record grows only with the parts that are
// not done.

// checkpoint returns the checkpoint with this name, or nil.
func (r *reservation) checkpoint(name string) *record.Checkpoint {
	for _, p := range r.checkpoints {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// noteEach carries out call.Each. If the parts must not run, it returns the state for the answer, or an error.
func (r *reservation) noteEach(c *call.Each) (AnswerState, error) {
	if p := r.checkpoint(c.Name); p != nil {
		if c.Ended && p.Last > 0 { // an empty input needs no checkpoint
			p.Ended = true
		}
		return "", nil
	}

	hasName := func(e record.Effect) bool { return e.Name == c.Name && e.Part.IsZero() }
	isUnreadable := func(p *record.Checkpoint) bool { return p.Unreadable != nil }
	switch {
	case slices.ContainsFunc(r.Checkpoints, isUnreadable):
		return "", codec.ErrCheckpoint
	case slices.ContainsFunc(r.Effects, hasName):
		return Differs, nil
	case len(r.checkpoints) >= MaxEffects:
		return Full, nil
	}
	r.checkpoints = append(r.checkpoints, &record.Checkpoint{Name: c.Name})
	return "", nil
}

// newEffect returns the entry that an effect has before it begins, which declares its part.
func (r *reservation) newEffect(name, id string) record.Effect {
	e := record.Effect{Name: name, ID: id}
	codec.SetPart(&e, r.checkpoints)
	return e
}

// beginPart is like beginEffect, and also updates the checkpoint if the effect is a part.
func (r *reservation) beginPart(c *call.Effect) (state AnswerState) {
	e := r.newEffect(c.Name, c.ID)
	if !e.IsPart {
		return r.beginEffect(c)
	}

	p := r.checkpoint(e.Part.Each)
	number := e.Part.Number
	switch {
	case p.IsDone(number):
		return AnswerCompleted
	case number > p.Last && number-p.Last+uint64(len(p.Open)) > MaxEffects:
		return Full
	}

	if state := r.beginEffect(c); state != "" {
		return state
	}

	r.reopenIfCorrected(p, number, c.Digest)

	if p.Last == 0 {
		p.Key = codec.CheckpointKey(p.Name)
		p.Order = r.NextOrder()
		r.Checkpoints = append(r.Checkpoints, p)
	}
	p.Begin(number, c.Digest)
	return ""
}

// endPart follows endEffect, and updates the checkpoint if the effect is a part.
func (r *reservation) endPart(c *call.EffectEnd) {
	isSettled := c.Outcome == call.Completed || c.Outcome == call.Permanent
	if !isSettled || len(r.checkpoints) == 0 {
		return
	}

	e := &r.Effects[r.effectIndex(effectName{c.Name, c.ID})]
	if !e.IsPart {
		return
	}

	// The message makes progress, so its earlier failures no longer say that it is stuck.
	r.Since = time.Now().UnixMilli()
	r.Failures = 0
	r.Crashes = 0

	p := r.checkpoint(e.Part.Each)
	if c.Outcome == call.Completed {
		if e.Tries > 1 {
			p.Repeated++
		}
		p.Complete(e.Part.Number)
		r.dropPart(e.Part)
	} else if !r.HasCompletedInside(e.Part) {
		r.ReleaseItem(p, e.Part.Number)
	}
}

// dropPart removes the entry of a done part, and those of the effects inside it.
func (r *reservation) dropPart(part record.Part) {
	r.Repeated = r.AllRepeated()

	for i := len(r.Effects) - 1; i >= 0; i-- {
		e := &r.Effects[i]
		if e.Part != part {
			continue
		}

		if e.State == record.EffectBegun {
			r.running = slices.DeleteFunc(r.running, effectName{e.Name, e.ID}.matches)
		}
		r.resultBytes -= len(e.Result)
		r.Effects = slices.Delete(r.Effects, i, i+1)
	}
}

// hasReserveFor reports whether an effect may begin although the message has MaxEffects. Parallel parts can fill the
// record with their effects before any of them is done, and none could ever end then. So the effects inside the part
// that has been running longest may use as much room again.
func (r *reservation) hasReserveFor(next *record.Effect) bool {
	for _, e := range r.running {
		if e.IsPart {
			return next.IsInside(e.Part) && r.Entries() < 2*MaxEffects
		}
	}
	return false
}

// flagFollowedAmongParts sets Effect.Followed when an effect begins in a message that has parts. begun is the part of
// that effect. Parts are independent of each other. So nothing relies on a rejected part, and only the effects of the
// same part rely on a failure inside it.
func (r *reservation) flagFollowedAmongParts(begun record.Part) {
	for i := range r.Effects {
		e := &r.Effects[i]
		if e.State == record.EffectPermanent && (e.Part.IsZero() || e.IsInside(begun)) {
			e.Followed = true
		}
	}
}

// isRoutine reports whether an act is the first try of a part, or of an effect inside one. The history of the attempts
// lists those only if they fail, because it would otherwise be encoded again for each part.
func (r *reservation) isRoutine(act record.Act) bool {
	return !act.Repeated && !r.newEffect(act.Name, act.ID).Part.IsZero()
}

// failIfPartsRemain handles a delivery that reports success although a part is open, rejected or unread. It turns that
// end into a failure, and returns why. That happens if the handler has not called profiler.Each again.
func (r *reservation) failIfPartsRemain(end *call.End, target shell.Target) error {
	if end.Outcome != call.Completed || len(r.checkpoints) == 0 {
		return nil
	}
	name := r.UnfinishedEach()
	if name == "" {
		return nil
	}

	err := target.Errorf("an earlier delivery has left parts of %q, and the handler has not called profiler.Each "+
		"with that name again; let it do so, or end the message with %s", name, shell.Interlok("messages cancel ID"))
	end.Outcome = call.Failed
	end.Error = err.Error()
	return err
}
