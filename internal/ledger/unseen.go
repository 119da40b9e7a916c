package ledger

import (
	"fmt"
	"strings"
)

// Resume also gets messages that no handler has seen. If the program stores their content only in a handler, Resume
// finds none, and may end the message. A redelivery then counts as a duplicate. A handler that needs no effect looks
// the same, and a second run would repeat its work. So the message ends as its handler says, and the status
// reports it once a redelivery has been skipped.

// maxEndedUnseen limits the entries of Ledger.endedUnseen, which stay there if their source never delivers again.
const maxEndedUnseen = 10_000

// NotBegun begins the error of a delivery whose context had ended before its handler could run.
const NotBegun = "did not begin: "

// isUnseen reports whether the last delivery of the message has not reached its handler, and none has begun an effect.
func (r *Record) isUnseen() bool {
	return !r.hasEffects() && (r.Error == ErrStopping.Error() || strings.HasPrefix(r.Error, NotBegun))
}

// noteIfEndsUnseen considers the end of a delivery, before the record has its outcome. If Resume has ended an unseen
// message without any effect or inner message, it notes that message, and returns a warning for the program's log.
func (l *Ledger) noteIfEndsUnseen(r *reservation, end *Call) (warning string) {
	delete(l.endedUnseen, r.Key)
	if !r.isResumed || !r.isUnseen() || r.Advanced != 0 || end.Mode == Failed {
		return ""
	}

	if l.endedUnseen == nil || len(l.endedUnseen) >= maxEndedUnseen {
		l.endedUnseen = map[string]bool{}
	}
	l.endedUnseen[r.Key] = true

	return fmt.Sprintf("Resume has ended the message %s without any effect, and no handler had seen it before; "+
		"store the content of a message before you call Deliver", Inner{Workflow: r.Workflow, ID: r.ID()}.quoted())
}

// reportIfEndedUnseen considers a delivery that is skipped. If Resume has ended its message unseen, it reports that.
func (l *Ledger) reportIfEndedUnseen(r *Record, begin *Call) {
	if begin.Mode != Resume && l.endedUnseen[r.Key] {
		delete(l.endedUnseen, r.Key)
		l.addMistake(&Call{Mode: EndedUnseen, Workflow: r.Workflow, Message: r.ID()})
	}
}
