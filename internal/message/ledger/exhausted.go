package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// OpExhausted reports that a source has made its last delivery of a message, and that this delivery could not begin. A
// planned stop accepts this call, because a refusal by that stop is the usual cause.
const OpExhausted Op = "exhausted"

// noteExhausted carries out OpExhausted. It marks the record with Loose.Exhausted, so that the status names the
// message, unless that has ended or another delivery is processing it.
func (l *Ledger) noteExhausted(c *Call) (Answer, error) {
	l.store.Lock()
	defer l.store.Unlock()

	term := l.term.Load()
	if l.leaseLeft(term) == 0 {
		return Answer{}, ErrNotMaster
	}

	r, err := l.find(c.Workflow, c.Message)
	if err != nil || l.Holds(r.Key) {
		return Answer{}, err
	}

	// Treat the call like the start of a delivery, to find out whether the message has ended.
	begin := Call{Op: OpBegin, Mode: Repeats, Workflow: c.Workflow, Message: c.Message}
	l.loadFromArchive(&r, &begin)
	if _, hasEnded := refusalAtBegin(&r, &begin, term); hasEnded {
		return Answer{}, nil
	}

	// The message has no record yet, so create that of a first attempt that has failed.
	if r.Stage() == record.StageNew {
		r = reserve(r, &begin, term).Record
		r.MoveTo(record.StageFailed, record.OnRefusal)
		r.MarkAttempt(record.AttemptWithdrawn)
	}

	r.Kind = record.Delivery
	r.Loose = record.Loose{Exhausted: true}
	r.Failure = codec.FailureOf(record.Cut(c.Error, MaxError))
	if err := l.saveIdle(&r); err != nil {
		return Answer{}, err
	}
	return Answer{term: term}, nil
}
