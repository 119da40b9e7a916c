package ledger

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A part of profiler.Each is an effect whose id is its number. When it completes, its entry and those of the effects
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

	hasName := func(e record.Effect) bool { return e.Name == c.Name && r.partAround(e.ID) == "" }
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

// asPart returns the checkpoint and the number of the effect with this name and id, or nil if that is no part.
func (r *reservation) asPart(name, id string) (*record.Checkpoint, uint64) {
	p := r.checkpoint(name)
	if p == nil {
		return nil, 0
	}

	number, err := strconv.ParseUint(id, 10, 63)
	if err != nil || id[0] == '0' { // with leading zeros, two effects would share a number
		return nil, 0
	}
	return p, number
}

// partAround returns the [record.InnerPrefix] of the part inside which the effect with this id runs, or "".
func (r *reservation) partAround(id string) string {
	for _, p := range r.checkpoints {
		rest, hasName := strings.CutPrefix(id, p.Name+"#")
		if _, ownID, ok := strings.Cut(rest, "/"); hasName && ok {
			return strings.TrimSuffix(id, ownID)
		}
	}
	return ""
}

// beginPart is like beginEffect, and also updates the checkpoint if the effect is a part.
func (r *reservation) beginPart(c *call.Effect) (state AnswerState) {
	p, number := r.asPart(c.Name, c.ID)
	switch {
	case p == nil:
		return r.beginEffect(c)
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
	p, number := r.asPart(c.Name, c.ID)
	if p == nil || (c.Outcome != call.Completed && c.Outcome != call.Permanent) {
		return
	}

	// The message makes progress, so its earlier failures no longer say that it is stuck.
	r.Since = time.Now().UnixMilli()
	r.Failures = 0
	r.Crashes = 0

	own := effectName{c.Name, c.ID}
	if c.Outcome == call.Completed {
		at := r.effectIndex(own)
		if r.Effects[at].Tries > 1 {
			p.Repeated++
		}
		p.Complete(number)
		r.dropPart(at)
	} else if !r.HasCompletedInside(own.name, own.id) {
		r.ReleaseItem(p, number)
	}
}

// dropPart removes the entry of a done part, which has this index in r.Effects, and those of the effects inside it.
func (r *reservation) dropPart(at int) {
	prefix := record.InnerPrefix(r.Effects[at].Name, r.Effects[at].ID)
	r.Repeated = r.AllRepeated()

	for i := len(r.Effects) - 1; i >= 0; i-- {
		e := &r.Effects[i]
		if i != at && !strings.HasPrefix(e.ID, prefix) {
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
func (r *reservation) hasReserveFor(n effectName) bool {
	for _, e := range r.running {
		if p, _ := r.asPart(e.Name, e.ID); p != nil {
			return strings.HasPrefix(n.id, record.InnerPrefix(e.Name, e.ID)) && r.Entries() < 2*MaxEffects
		}
	}
	return false
}

// flagFollowedAmongParts sets Effect.Followed when the effect with this id begins in a message that has parts. Parts
// are independent of each other. So nothing relies on a rejected part, and only the effects of the same part rely on a
// failure inside it.
func (r *reservation) flagFollowedAmongParts(id string) {
	for i := range r.Effects {
		e := &r.Effects[i]
		if e.State != record.EffectPermanent {
			continue
		}
		if p, _ := r.asPart(e.Name, e.ID); p == nil && strings.HasPrefix(id, r.partAround(e.ID)) {
			e.Followed = true
		}
	}
}

// isRoutine reports whether an act is the first try of a part, or of an effect inside one. The history of the attempts
// lists those only if they fail, because it would otherwise be encoded again for each part.
func (r *reservation) isRoutine(act record.Act) bool {
	p, _ := r.asPart(act.Name, act.ID)
	return !act.Repeated && (p != nil || r.partAround(act.ID) != "")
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
