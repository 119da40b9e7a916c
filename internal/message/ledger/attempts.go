package ledger

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file decides when a message of a workflow with profiler.Attempts is given up. It is then set aside; see
// aside.go.

// These are numbers of attempts in a row that the end of the process or of mastership has cut off.
const (
	// After suspectCrashes, a message no longer runs beside another such message. So a message that kills the process
	// does not take the innocent ones with it.
	suspectCrashes = 2
	// After fatalCrashes, it is given up.
	fatalCrashes = 4
)

// crashesOf returns how many attempts in a row were cut off, for a record that has no delivery in progress.
func crashesOf(r *record.Record) uint32 {
	if !r.Open {
		return 0
	}
	return r.Crashes + 1
}

// giveUp sets a message aside unless it owes an undo, and reports whether it did.
func (l *Ledger) giveUp(r *record.Record) bool {
	return r.OwedUndo() == "" && l.setAside(r, record.StageGivenUp, record.OnLastAttempt, MaxGivenUp)
}

// limitCrashes returns the answer for a message that must not begin because it may kill the process. The state of that
// answer is empty for any other message.
func (s *Session) limitCrashes(r record.Record, c *call.Begin, term uint64) (Answer, error) {
	crashes := crashesOf(&r)
	if c.Attempts == 0 || crashes < suspectCrashes {
		return Answer{}, nil
	}

	if crashes >= fatalCrashes && s.ledger.giveUp(&r) {
		r.Failure = codec.FailureOf(fmt.Sprintf(
			"given up, because the process or its mastership has ended in %d attempts in a row", crashes))
		r.MarkAttempt(record.AttemptWrittenOff)
		r.DropLooseEnd()
		return Answer{State: AnswerPermanent, Error: r.Error, SetAside: true, term: term}, s.ledger.saveIdle(new(r))
	}

	for _, other := range s.open {
		if other.Crashes >= suspectCrashes {
			return Answer{State: Busy}, nil
		}
	}
	return Answer{}, nil
}

// commitsStart reports whether the handler has to wait until the start of its attempt is committed. Otherwise a message
// could escape its count by killing the instance before that write is replicated. That is likely in an embedded
// program, which alone passes Begin.Interrupt to the ledger, and after an attempt that was cut off.
func (r *reservation) commitsStart() bool {
	return r.maxFailures > 0 && (r.onInterrupt != nil || r.Crashes > 0)
}

// uncountStart keeps an attempt whose start could not be committed from counting as cut off. The caller holds the
// store's lock.
func (l *Ledger) uncountStart(r *reservation) {
	if r.maxFailures == 0 || l.reservations[r.Key] != r {
		return
	}

	if r.Crashes > 0 {
		r.Crashes--
	} else {
		r.MarkAttempt(record.AttemptWithdrawn)
	}
	_ = l.save(r) // the program gets the error of the commit
}

// countFailure counts an attempt that has failed by itself, and reports whether its message is now given up.
func (l *Ledger) countFailure(r *reservation, end *call.End) bool {
	if r.maxFailures == 0 || !end.Counts {
		return false
	}
	r.Failures++
	return r.Failures >= r.maxFailures && l.giveUp(&r.Record)
}
