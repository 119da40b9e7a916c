package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Only the outer handler can deliver an inner message again. So if that handler goes on without one, its own message
// must not be done. Nor may it run again by itself, because the handler may have fallen back to something else. It is
// kept for an operator, whatever its source is, and without a limit.

const (
	// lacksInnerPrefix begins the error of a message that is kept for an inner one.
	lacksInnerPrefix = "the handler has gone on without an inner message"
	// ignoredRemedy ends that error if the handler has succeeded.
	ignoredRemedy = "return the error of its Deliver, or let an optional message return profiler.Permanent"

	// IncompletePart begins the error of a part that is rejected although its function has succeeded.
	IncompletePart = "the part has gone on without an inner message"
)

// NamesIncompletePart reports whether the text of an error stems from a part with the error IncompletePart. The work of
// that part has happened, so its message and those around it must begin no undo or fallback, and are kept.
func NamesIncompletePart(text string) bool { return strings.Contains(text, IncompletePart) }

// isUnfinished reports whether an inner message still needs its outer handler. It does not if it has ended, if another
// delivery is processing it, or if Resume continues it.
func (l *Ledger) isUnfinished(inner Inner) bool {
	r, err := l.find(inner.Workflow, inner.ID)
	if err != nil {
		return true
	}

	l.loadFromArchive(&r, &Call{Workflow: inner.Workflow, Message: inner.ID})
	isResumed := r.Stage().IsInFlight() && l.hasResumer(&r)
	hasEnded := r.Stage() != StageNew && !r.Stage().IsPending()
	return !hasEnded && !isResumed && !l.Holds(r.Key)
}

// noteUnfinished considers an inner delivery that has failed with this mode, and returns the state for the answer to
// OpInner.
//
// The outer handler takes a permanent error for work that has not happened, and may undo its own or use a fallback. So
// it must not act on that of a message which is set aside although its work has happened.
func (l *Ledger) noteUnfinished(r *reservation, inner Inner, mode Mode) AnswerState {
	state := AnswerFailed
	if mode == Permanent {
		r.failedInner = inner
		stored, err := l.find(inner.Workflow, inner.ID)
		if err != nil || !stored.IsSetAside() {
			return ""
		}
		r.hasInnerAside = true

		if stored.LacksResult() {
			r.giveUpForResult(fmt.Sprintf("that concerns its inner message %s; retry that one first", inner.quoted()))
			return AnswerPermanent
		}
		if stored.LacksInner() && strings.HasSuffix(stored.Error, ignoredRemedy) {
			state = AnswerCompleted
		} else if NamesIncompletePart(stored.Error) {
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
func (r *reservation) noteIncompleteEffect(end *Call) {
	if end.Incomplete && len(r.unfinishedInner) > 0 {
		r.FailedInner = r.unfinishedInner[len(r.unfinishedInner)-1]
	}
}

func (r *Record) hasIncompleteEffect() bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.Incomplete })
}

// missingInner returns an inner message for which the outer one has to be kept at this end. Its name is empty if only
// release 0.13.0 or an earlier attempt knew it. A permanent error counts like a success if the message has parts, or if
// it stems from a part that has gone on without an inner message.
func (l *Ledger) missingInner(r *reservation, end *Call) (_ Inner, isMissing bool) {
	hasIncompletePart := NamesIncompletePart(end.Error)
	hasParts := r.HasCheckpoint() || hasIncompletePart
	if end.Mode == Failed || (end.Mode == Permanent && !hasParts) {
		return Inner{}, false
	}

	if i := slices.IndexFunc(r.unfinishedInner, l.isUnfinished); i >= 0 {
		return r.unfinishedInner[i], true
	}
	if r.skipsIncomplete || hasIncompletePart {
		return r.FailedInner, true
	}

	// The handler has finished those messages after all.
	if len(r.unfinishedInner) > 0 {
		r.FailedInner = Inner{}
		for i := range r.Effects {
			r.Effects[i].Incomplete = false
		}
	}
	return Inner{}, false
}

// keepForInner sets the message aside for a missing inner one, and adapts the end and its answer. The caller of a
// request still gets the handler's response, because an error would make it place its order again.
func (r *reservation) keepForInner(missing Inner, end *Call, a *Answer) {
	r.moveTo(StageKept, onMissingInner)
	r.failedInner = missing
	r.Reply = storableReply(end.Reply)

	text := lacksInnerPrefix
	if missing.ID != "" {
		text += ", " + missing.quoted()
	}
	end.Error = text + "; " + cmp.Or(end.Error, ignoredRemedy)

	a.SetAside = true
	if end.Mode == Completed && r.Origin() != FromRequest {
		a.State = AnswerPermanent
		a.Error = end.Error
	}
}

// LacksInner reports whether the message is kept because its handler has gone on without an inner message.
// Record.FailedInner names that one.
func (r *Record) LacksInner() bool {
	return r.Stage() == StageKept && strings.HasPrefix(r.Error, lacksInnerPrefix)
}
