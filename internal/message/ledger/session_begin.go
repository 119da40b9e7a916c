package ledger

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file decides whether the handler of a delivery may run.

// begin reserves a message, or returns why its handler must not run.
func (s *Session) begin(c *call.Begin) (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()
	l.savePromised()

	term := l.term.Load()
	left := l.leaseLeft(term)
	switch {
	case left == 0, s.isClosed:
		return Answer{}, ErrNotMaster
	case s.open[c.Delivery] != nil:
		return Answer{}, fmt.Errorf("the delivery %d is in progress already", c.Delivery)
	}

	// Declare for how long the workflow's messages are remembered before the lookup, because even a lookup can let a
	// record expire.
	whyNot := l.promiseToRemember(c.Workflow, c.Remember, 0)
	rec, err := l.find(c.Workflow, c.Message)
	if err != nil {
		return Answer{}, err
	}

	if l.Holds(rec.Key) || l.isContested(rec.Key) {
		return Answer{State: Busy}, nil
	}

	var replaced *record.Record
	if delivery.Differ(c.Stamp, rec.Stamp) { // another message had this id
		if err := checkReplaceable(&rec); err != nil {
			return Answer{}, l.target.Aim(err)
		}
		replaced = new(rec)
		rec = record.Record{Key: rec.Key, ID: c.Message, Workflow: rec.Workflow}
	}

	l.loadFromArchive(&rec, c)
	if !c.Resume && l.hasEndedUnseen(&rec, term) {
		rec = record.Record{Key: rec.Key, ID: c.Message, Workflow: rec.Workflow}
	}

	if replaced == nil && l.hasIDOfEntry(&rec) {
		return Answer{}, ErrIDOfEntry
	}

	if a, refused := refusalAtBegin(&rec, c, term); refused {
		if rec.Stage() == record.StageCancelled && rec.Kind != record.Delivery {
			rec.Kind = record.Delivery // An operator can retry only a delivery.
			_ = l.store.Save(new(rec)) // the next delivery tries that again
		}
		return a, nil
	}

	if s.isStopping() {
		return s.refuseForStop(rec, c, term)
	}

	if a, err := s.limitCrashes(rec, c, term); a.State != "" {
		return a, err
	}

	rec.DropLooseEnd()
	r := reserve(rec, c, term)
	r.deposed = l.loadDeposedWork(&r.Record)
	r.MoveTo(record.StageActive, record.OnDelivery)
	r.Resumed = l.hasResumer(&r.Record)
	if rec.Stage() == record.StageNew && !r.commitsStart() {
		l.saveSoon(r)
	} else if err := l.save(r); err != nil {
		return Answer{}, err
	}

	l.endInheritedParcels(&r.Record)
	l.reservations[r.Key] = r
	s.open[c.Delivery] = r
	l.index.update(&r.Record, 0)
	l.countSkippedEffects(r)

	a := Answer{Begun: r.HasEffects(), Progress: r.progress(), Left: left, WhyNotRemembered: whyNot}
	a.delivery = c.Delivery
	a.Rehearse = l.rehearses.Load()
	if c.Attempts > 0 {
		a.Attempt = r.Attempts
	}
	if replaced != nil {
		a.Warning = l.keepReplaced(*replaced)
	}
	a.Until = func() time.Time { return time.Now().Add(l.leaseLeft(term)) }

	// The attempt has to count even if it kills an embedded program.
	if (c.Resume && rec.Open) || r.commitsStart() {
		a.term = term
	}
	return a, nil
}

// refusalAtBegin returns the answer to call.Begin for a message whose handler must not run. If the answer says that the
// message has ended, the source may forget the message. So such an answer has the field term, and is sent only after a
// commit.
func refusalAtBegin(r *record.Record, c *call.Begin, term uint64) (_ Answer, refused bool) {
	switch {
	case c.Resume && !r.IsDue(): // another worker may have tried it since it was listed
		return Answer{State: Gone}, true
	case belongsToOtherRequest(r, c):
		// Begun says that the request is unfinished and has begun an effect. Checking the stage is enough, because
		// belongsToOtherRequest is false for an unfinished request without effects.
		return Answer{State: Differs, Begun: r.Stage().IsPending()}, true
	case r.Stage() == record.StageDone:
		return Answer{State: AnswerCompleted, Reply: r.Reply, term: term}, true
	case r.Stage() == record.StageCancelled:
		return Answer{State: Cancelled, term: term}, true
	case r.Stage().IsClosed():
		a := Answer{State: AnswerPermanent, Error: r.Error, Reply: r.Reply, SetAside: r.IsSetAside(), term: term}
		return a, true
	}
	return Answer{}, false
}
