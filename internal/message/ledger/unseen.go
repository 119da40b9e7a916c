package ledger

import (
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Resume also gets messages that no handler has seen. If the program stores their content only in a handler, Resume
// finds none, and may end the message without any work. Skipping the source's redelivery would then lose the message,
// so that delivery runs. A handler that needs no effect looks the same, and runs again, as it can after any takeover.

// maxEndedUnseen limits the entries of Ledger.endedUnseen, which stay there if their source never delivers again.
const maxEndedUnseen = 100_000

// noteIfEndsUnseen notes a message that Resume ends unseen, and without any effect or inner message. It has to be
// called for each end of a delivery, before the record has its outcome.
func (l *Ledger) noteIfEndsUnseen(r *reservation, end *call.End) {
	delete(l.endedUnseen, r.Key)
	endsWithoutWork := end.Outcome != call.Failed && r.Advanced == 0
	if !r.isResumed || !r.IsUnseen() || !endsWithoutWork {
		return
	}

	if l.endedUnseen == nil || len(l.endedUnseen) >= maxEndedUnseen {
		l.endedUnseen = map[string]uint64{}
	}
	l.endedUnseen[r.Key] = r.term
}

// hasEndedUnseen reports whether a message has ended in the way that noteIfEndsUnseen notes. A note of an earlier term
// does not count, because another master may have done the message's work since.
func (l *Ledger) hasEndedUnseen(r *record.Record, term uint64) bool {
	endedIn, isNoted := l.endedUnseen[r.Key]
	hasEnded := r.Stage() == record.StageDone || r.Stage() == record.StageFinal
	return isNoted && endedIn == term && hasEnded
}
