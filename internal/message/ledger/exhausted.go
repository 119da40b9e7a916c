package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// noteExhausted carries out call.Exhausted. It marks the record with Loose.Exhausted, so that the status names the
// message, unless that has ended or another delivery is processing it.
func (l *Ledger) noteExhausted(c *call.Exhausted) (Answer, error) {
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
	begin := call.Begin{Source: record.Repeats, Workflow: c.Workflow, Message: c.Message}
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
