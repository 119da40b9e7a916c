package ledger

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Only the outer handler can deliver an inner message again. So if that handler goes on without one, its own message
// must not be done. Nor may it run again by itself, because the handler may have fallen back to something else. It is
// kept for an operator, whatever its source is, and without a limit.

// isUnfinished reports whether an inner message still needs its outer handler. It does not if it has ended, if another
// delivery is processing it, or if Resume continues it.
func (l *Ledger) isUnfinished(inner record.Inner) bool {
	r, err := l.find(inner.Workflow, inner.ID)
	if err != nil {
		return true
	}

	l.loadFromArchive(&r, &call.Begin{Workflow: inner.Workflow, Message: inner.ID})
	isResumed := r.Stage().IsInFlight() && l.hasResumer(&r)
	hasEnded := r.Stage() != record.StageNew && !r.Stage().IsPending()
	return !hasEnded && !isResumed && !l.Holds(r.Key)
}

// noteUnfinished considers an inner delivery that has failed with this outcome, and returns the state for the answer.
//
// The outer handler takes a permanent error for work that has not happened, and may undo its own or use a fallback. So
// it must not act on that of a message which is set aside although its work has happened.
func (l *Ledger) noteUnfinished(r *reservation, inner record.Inner, outcome call.Outcome) AnswerState {
	state := AnswerFailed
	if outcome == call.Permanent {
		r.failedInner = inner
		stored, err := l.find(inner.Workflow, inner.ID)
		if err != nil || !stored.IsSetAside() {
			return ""
		}
		r.hasInnerAside = true

		if stored.LacksResult() {
			r.giveUpForResult("that concerns its inner message " + describeInner(inner) + "; retry that one first")
			return AnswerPermanent
		}
		if stored.LacksInner() && stored.Reason == record.IgnoredInner {
			state = AnswerCompleted
		} else if stored.Reason == record.IncompletePart {
			state = AnswerPermanent
		}
	}

	if !l.isUnfinished(inner) {
		return ""
	}
	r.unfinishedInner = append(r.unfinishedInner, inner)
	return state
}

// noteIncompleteEffect follows the end of an effect. If that has completed without an inner message, the record gets
// the name of such a message, because a later delivery skips the effect.
func (r *reservation) noteIncompleteEffect(end *call.EffectEnd) {
	if end.Incomplete && len(r.unfinishedInner) > 0 {
		r.FailedInner = r.unfinishedInner[len(r.unfinishedInner)-1]
	}
}

// missingInner returns an inner message for which the outer one has to be kept at this end. Its name is empty if only
// release 0.13.0 or an earlier attempt knew it. A permanent error counts like a success if the message has parts, or if
// it stems from a part that has gone on without an inner message.
func (l *Ledger) missingInner(r *reservation, end *call.End) (_ record.Inner, isMissing bool) {
	hasIncompletePart := codec.NamesIncompletePart(end.Error)
	hasParts := r.HasCheckpoint() || hasIncompletePart
	if end.Outcome == call.Failed || (end.Outcome == call.Permanent && !hasParts) {
		return record.Inner{}, false
	}

	if i := slices.IndexFunc(r.unfinishedInner, l.isUnfinished); i >= 0 {
		return r.unfinishedInner[i], true
	}
	if r.skipsIncomplete || hasIncompletePart {
		return r.FailedInner, true
	}

	// The handler has finished those messages after all.
	if len(r.unfinishedInner) > 0 {
		r.FailedInner = record.Inner{}
		for i := range r.Effects {
			r.Effects[i].Incomplete = false
		}
	}
	return record.Inner{}, false
}

// keepForInner sets the message aside for a missing inner one, and adapts the end and its answer. The caller of a
// request still gets the handler's response, because an error would make it place its order again.
func (r *reservation) keepForInner(missing record.Inner, end *call.End, a *Answer) {
	r.MoveTo(record.StageKept, record.OnMissingInner)
	r.failedInner = missing
	r.Reply = end.Reply.Storable()

	reason := record.MissingInner
	if end.Error == "" {
		reason = record.IgnoredInner
	}

	details := "; " + end.Error
	if missing.ID != "" {
		details = ", " + describeInner(missing) + details
	}
	end.Error = codec.Word(reason, details)

	a.SetAside = true
	if end.Outcome == call.Completed && r.Origin() != record.FromRequest {
		a.State = AnswerPermanent
		a.Error = end.Error
	}
}
