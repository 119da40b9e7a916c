package cache

import (
	"cmp"
	"time"

	"github.com/google/btree"

	"github.com/interlok-ha/interlok-ha/internal/cache/agenda"
)

// agendas has an agenda for each workflow of a table whose due messages have been requested; see package agenda. The
// table calls remove before each change of an entry, and add afterwards. The zero value has no agenda.
type agendas struct {
	format     *Format
	byWorkflow map[string]*workflowAgenda
	// spareNodes is shared by all trees, because an agenda is never dropped, and so must be small while it is empty.
	spareNodes *btree.FreeListG[agendaItem]
}

// workflowAgenda has the messages of one workflow that are in flight.
type workflowAgenda struct {
	// waiting has the messages that were not due at the last request, in the order in which they become due.
	waiting *btree.BTreeG[agendaItem]
	// due has the other messages, in the order of their turns.
	due *btree.BTreeG[agendaItem]
	// neverDue has the messages that do not become due by waiting, and are therefore in neither of those.
	neverDue *btree.BTreeG[agendaItem]
	// isComplete says that the messages which are older than the agenda have been added too.
	isComplete bool
}

// agendaItem stands for an entry in an agenda. It is computed from the entry alone, so the entry needs no link to it.
type agendaItem struct {
	writtenAt int64  // writtenAt is that of the entry.
	waitMs    uint32 // waitMs is the time from writtenAt until the message is due.
	rank      uint32 // rank is that of the message's turn.
	sequence  uint32 // sequence is the low half of the record's number, and orders the writes of one millisecond.
	slot      uint32 // slot is that of the entry.
}

// agendaDegree is half the number of items in a full node of an agenda's trees.
const agendaDegree = 32

func (i agendaItem) dueAt() int64 { return i.writtenAt + int64(i.waitMs) }

// isDueBefore is the order of workflowAgenda.waiting.
func (i agendaItem) isDueBefore(other agendaItem) bool {
	return cmp.Or(cmp.Compare(i.dueAt(), other.dueAt()), cmp.Compare(i.slot, other.slot)) < 0
}

// precedes is the order of workflowAgenda.due.
func (i agendaItem) precedes(other agendaItem) bool {
	switch {
	case i.rank != other.rank:
		return i.rank < other.rank
	case i.writtenAt != other.writtenAt:
		return i.writtenAt < other.writtenAt
	case i.sequence != other.sequence:
		return i.sequence < other.sequence
	}
	return i.slot < other.slot
}

// open returns the agenda of a workflow. A new one follows all changes from now on, but is not complete.
func (all *agendas) open(workflow string, format *Format) *workflowAgenda {
	if all.byWorkflow == nil {
		all.format = format
		all.byWorkflow = map[string]*workflowAgenda{}
		all.spareNodes = btree.NewFreeListG[agendaItem](btree.DefaultFreeListSize)
	}

	if all.byWorkflow[workflow] == nil {
		all.byWorkflow[workflow] = &workflowAgenda{
			waiting:  btree.NewWithFreeListG(agendaDegree, agendaItem.isDueBefore, all.spareNodes),
			due:      btree.NewWithFreeListG(agendaDegree, agendaItem.precedes, all.spareNodes),
			neverDue: btree.NewWithFreeListG(agendaDegree, agendaItem.precedes, all.spareNodes),
		}
	}
	return all.byWorkflow[workflow]
}

// of returns the agenda of an entry's workflow. The result is nil if there is none, or if e is nil or not in flight.
func (all *agendas) of(e *entry) *workflowAgenda {
	if all.byWorkflow == nil || e == nil || !e.inFlight {
		return nil
	}
	return all.byWorkflow[string(all.format.WorkflowOf(e.value()))]
}

// itemOf returns the item that stands for an entry in flight.
func itemOf(e *entry, turn agenda.Turn) agendaItem {
	return agendaItem{
		writtenAt: e.writtenAt,
		waitMs:    uint32((max(0, turn.Wait) + time.Millisecond - 1) / time.Millisecond),
		rank:      turn.Rank,
		sequence:  uint32(e.recordNumber),
		slot:      e.slot,
	}
}

// add adds an entry to the agenda of its workflow, if it belongs there. It does no harm to add an entry twice.
func (all *agendas) add(e *entry) {
	a := all.of(e)
	if a == nil {
		return
	}

	turn, ok := all.format.TurnOf(e.value())
	switch item := itemOf(e, turn); {
	case !ok:
	case turn.Never:
		a.neverDue.ReplaceOrInsert(item)
	case item.waitMs == 0: // The message is due even if the log's clock is behind its write.
		a.due.ReplaceOrInsert(item)
	default:
		a.waiting.ReplaceOrInsert(item)
	}
}

// remove removes an entry, which may be nil, from the agenda that has it.
func (all *agendas) remove(e *entry) {
	a := all.of(e)
	if a == nil {
		return
	}

	if turn, ok := all.format.TurnOf(e.value()); ok {
		item := itemOf(e, turn)
		a.neverDue.Delete(item)
		a.waiting.Delete(item)
		a.due.Delete(item)
	}

	if a.waiting.Len()+a.due.Len()+a.neverDue.Len() == 0 { // An empty tree would keep its root.
		a.waiting.Clear(true)
		a.due.Clear(true)
		a.neverDue.Clear(true)
	}
}

// advance moves one waiting message to those that are due. It returns false if none has become due by the time now.
func (a *workflowAgenda) advance(now int64) bool {
	next, ok := a.waiting.Min()
	if !ok || next.dueAt() > now {
		return false
	}

	a.waiting.DeleteMin()
	a.due.ReplaceOrInsert(next)
	return true
}
