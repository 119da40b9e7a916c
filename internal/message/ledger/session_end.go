package ledger

import (
	"cmp"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file decides in which stage a delivery leaves its message.

// end carries out call.End. It sets the stage in which the delivery leaves its message, saves the record, and updates
// the lists from which the operator gets advice.
func (s *Session) end(r *reservation, c *call.End) (Answer, error) {
	l := s.ledger
	c.Error = codec.Word(c.Reason, c.Error) // A record stores the reason in the wording of its error.

	a := Answer{term: r.term, refusal: cmp.Or(r.failIfUndoIgnored(c), r.failIfPartsRemain(c, l.target))}
	l.noteIfEndsUnseen(r, c)
	missing, lacksInner := l.missingInner(r, c)

	r.MarkAttempt(record.AttemptEnded)
	r.Crashes = 0
	r.Resumed = l.hasResumer(&r.Record)
	r.dropRunningSteps()
	r.flagUnknown(c)

	switch {
	case r.Stage() == record.StageGivenUp: // The result of an effect could not be stored.
		c.Error = r.Error
		a = Answer{State: AnswerPermanent, Error: c.Error, SetAside: true, term: r.term}
	case c.Outcome == call.Completed && !lacksInner:
		r.keepIgnoredErrors()
		r.Complete()
		r.Reply = c.Reply.Storable()
		r.OverruledCancel = r.cancelledAt
	case r.Stage() == record.StageCancelled:
		a.State = Cancelled
		a.refusal = nil
	case lacksInner:
		r.keepForInner(missing, c, &a)
	case c.Outcome == call.Permanent:
		r.Reply = c.Reply.Storable()
		a.SetAside = l.keepForRetry(r, c)
		if !a.SetAside {
			r.MoveTo(record.StageFinal, record.OnPermanentError)
		}
	case r.Owed != "": // the message stays in flight for its undo
	case l.countFailure(r, c):
		c.Error = fmt.Sprintf("given up after failure %d: %s", r.Failures, c.Error)
		a = Answer{State: AnswerPermanent, Error: c.Error, SetAside: true, term: r.term}
	case !r.HasBegunWork() && !r.IsRetried(): // a record in flight is never evicted, and this one has nothing to lose
		r.MoveTo(record.StageFailed, record.OnBareError)
		a.term = 0 // the answer needs no commit
	}

	if r.Stage() != record.StageDone {
		r.Failure = codec.FailureOf(cmp.Or(record.Cut(c.Error, MaxError), "failed, without a reason given"))
		r.setFailedStep()
		r.noteAttemptFailed()
		r.Conflict = r.IsSettledConflict()
	}

	if r.leavesNoRecord() {
		l.store.Remove(r.Key) // If the handler was slow, the request has already been stored as in flight.
		return a, nil
	}

	r.concludeInner(c)
	r.Silent = r.IsSilent()

	l.promiseAtEnd(r)
	l.endInheritedParcels(&r.Record)
	r.Loose = r.looseAtEnd(c)

	if err := l.save(r); err != nil {
		a, err = l.endWithoutRoom(r, err)
		c.Error = cmp.Or(a.Error, c.Error)
		return a, err
	}

	l.index.update(&r.Record, 0)
	l.makeRoom(s, &r.Record)
	return a, nil
}
