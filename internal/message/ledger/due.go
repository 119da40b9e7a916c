package ledger

import (
	"cmp"
	"iter"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// maxDueBytes limits the ids in one answer to call.Due.
const maxDueBytes = 256 << 10

// NoWorkflow is a name under which no program delivers messages. A call.Due for it lists nothing, so it is the cheapest
// call that fails both on a slave and during a planned stop, in every release.
const NoWorkflow = "(no workflow: a check of mastership)"

// Agenda is a [Store] that finds the messages which wait, without decoding all records in flight.
type Agenda interface {
	// Due yields the records of a workflow whose [record.Record.Turn] has come, in the order of their turns. It is
	// called without the store's lock. Each record is valid only in its iteration, and is only an outline: it has the
	// key, the workflow, the stage, the numbers, the times and the story, but no other texts and no lists.
	Due(workflow string) iter.Seq[*record.Record]
	// Outlines is like Due for all records of a workflow that are in flight. Those that are set aside come first.
	Outlines(workflow string) iter.Seq[*record.Record]
}

// listDue answers call.Due. It lists the unfinished messages of a workflow whose pause between attempts is over. The
// messages that were interrupted least often come first, and among them those that have waited longest.
func (l *Ledger) listDue(workflow string) (a Answer) {
	size := 0
	for r := range l.dueRecords(workflow) {
		if !r.IsDue() || len(r.ID) > MaxID || !l.isIdle(r.Key) {
			continue
		}

		due := dueOf(r)
		size += len(due.ID) + len(`{"id":""},`)
		if due.FirstMs != 0 {
			size += len(`,"firstMs":1234567890123`)
		}
		if size > maxDueBytes {
			break
		}
		a.Due = append(a.Due, due)
	}
	return a
}

// dueRecords yields the records of a workflow that are due, in the order of their turns. A store without an [Agenda] is
// searched for them.
func (l *Ledger) dueRecords(workflow string) iter.Seq[*record.Record] {
	if store, ok := l.store.(Agenda); ok {
		return store.Due(workflow)
	}

	var all []*record.Record
	for r := range l.store.InFlight(workflow) {
		if r.IsDue() {
			all = append(all, &r)
		}
	}

	slices.SortStableFunc(all, func(a, b *record.Record) int {
		turnOfA, _ := a.Turn()
		turnOfB, _ := b.Turn()
		return cmp.Or(cmp.Compare(turnOfA.Rank, turnOfB.Rank), cmp.Compare(b.Age, a.Age))
	})
	return slices.Values(all)
}

// isIdle reports whether nobody is processing the message with this key. It locks the store.
func (l *Ledger) isIdle(key string) bool {
	l.store.Lock()
	defer l.store.Unlock()
	return !l.Holds(key)
}

// dueOf describes a message for the answer to call.Due.
func dueOf(r *record.Record) Due {
	// A message is suspect if its last attempt and the one before it were both interrupted.
	due := Due{ID: r.ID, Suspect: r.Open && r.Crashes > 0}

	if r.Since == 0 { // An operator has retried the message.
		due.FirstMs = codec.FirstBegan(r)
	}
	return due
}

// registerResume records that the session's program has called Resume, the function that retries a workflow's
// unfinished messages. Resume finds only the messages that are stored as in flight. But a program may deliver messages
// before it calls Resume, and one that fails then, before any effect, is stored as failed. So registerResume puts the
// session's recent failures of that kind back in flight.
func (s *Session) registerResume(workflow string) error {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	if !s.resumes[workflow] {
		s.resumes[workflow] = true
		l.resumers[workflow]++
		for _, f := range l.room.failures {
			if f.session != s {
				continue
			}
			if r := l.load(f.key); r.Workflow == workflow && r.IsBareFailure() && l.hasResumer(&r) {
				r.MoveTo(record.StageActive, record.OnResume)
				r.Resumed = true
				_ = l.store.Save(&r) // without room the message stays failed, and its caller has received the error
			}
		}
	}

	switch {
	case l.leaseLeft(l.term.Load()) == 0:
		return ErrNotMaster
	case s.isStopping():
		return ErrStopping
	}
	return nil
}
