package ledger

import (
	"fmt"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A handler may call Deliver for further messages, such as the rows of a file. Each of these inner deliveries has a
// record of its own. This file notes in the outer record what an operator has to know about them.

// describeInner names an inner message in the text of an error.
func describeInner(m record.Inner) string {
	return fmt.Sprintf("%.200q of the workflow %.64q", m.ID, m.Workflow)
}

// noteInner carries out call.Inner. If the inner message has failed and is unfinished, the answer has one of these
// states:
//
//   - AnswerCompleted: its handler has succeeded, and it is only kept for an inner message of its own.
//   - AnswerPermanent: it lacks a result or has an incomplete part, so the outer handler may begin nothing further.
//   - AnswerFailed: any other case.
func (l *Ledger) noteInner(r *reservation, c *call.Inner) (a Answer, _ error) {
	isFirst := r.markInner()
	if c.Outcome == call.Failed || c.Outcome == call.Permanent {
		a.State = l.noteUnfinished(r, record.Inner{Workflow: c.Workflow, ID: c.Message}, c.Outcome)
	}
	if a.State == AnswerPermanent {
		return a, l.save(r)
	}

	if c.Outcome == call.Completed {
		r.Advanced = time.Now().UnixMilli()
	} else if !isFirst {
		return a, nil
	}

	if r.unsaved || r.saveErr != nil {
		return a, l.save(r)
	}

	// The record keeps its age, so that filters select the message as they would without this write.
	r.KeepsAge = true
	defer func() { r.KeepsAge = false }()
	return a, l.store.Save(&r.Record)
}

// concludeInner keeps, at the end of a delivery, only the notes on inner deliveries that an operator can still need.
func (r *reservation) concludeInner(end *call.End) {
	if r.Stage().IsFinal() || r.IsSetAside() {
		r.FailedInner = r.failedInner
	}

	// A program deals with its own failures. An outbox relay, for example, puts the remaining rows into a new batch.
	wasCutOff := !end.Counts || end.Incomplete
	if !wasCutOff || !r.IsPartlyDone() {
		r.Advanced = 0
	}
}
