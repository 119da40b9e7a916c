package cache

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/google/btree"

	"github.com/interlok-ha/interlok-ha/internal/cache/agenda"
)

// agendaReader keeps the methods of [agenda.Store] out of the public API of Named.
type agendaReader struct{ *Named }

// Agenda is for package mirror and the instance. Programs cannot use it, because its types are internal.
func (n *Named) Agenda() agenda.Store { return agendaReader{n} }

// Due implements [agenda.Store]. It never holds the lock for more than a small batch of entries. It ends early if a
// snapshot replaces the table meanwhile, which does not happen to a master.
func (r agendaReader) Due(workflow string) iter.Seq2[[]byte, time.Duration] {
	return func(yield func([]byte, time.Duration) bool) {
		t, a := r.update(workflow)
		r.visit(t, yield, a.due)
	}
}

// All implements [agenda.Store], and locks the cache as Due does.
func (r agendaReader) All(workflow string) iter.Seq2[[]byte, time.Duration] {
	return func(yield func([]byte, time.Duration) bool) {
		t, a := r.update(workflow)
		r.visit(t, yield, a.neverDue, a.waiting, a.due)
	}
}

// visit yields the messages in some trees of an agenda.
func (r agendaReader) visit(t *table, yield func([]byte, time.Duration) bool, trees ...*btree.BTreeG[agendaItem]) {
	for _, tree := range trees {
		page := duePage{next: agendaItem{writtenAt: math.MinInt64}, hasNext: true}
		for page.hasNext {
			r.readPage(t, tree, &page)
			for _, m := range page.messages {
				if !yield(page.values[m.start:m.end:m.end], m.age) {
					return
				}
			}
		}
	}
}

// update returns the present table and its agenda of a workflow, in which no message that is due is still waiting.
func (r agendaReader) update(workflow string) (*table, *workflowAgenda) {
	c := r.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adoptPendingDiverged()

	t := r.table()
	a := t.agendas.open(workflow, &c.cfg.Format)
	if !a.isComplete {
		for i, slot := range slices.Clone(t.inFlight) {
			c.yieldLock(uint32(i))
			if e := t.slots.at(slot).entry; t.agendas.of(e) == a {
				t.agendas.add(e)
			}
		}
		a.isComplete = true
	}

	now := c.now()
	for moved := uint32(1); a.advance(now); moved++ {
		c.yieldLock(moved)
	}
	return t, a
}

// duePage has copies of some messages of an agenda.
type duePage struct {
	messages []dueMessage
	values   []byte
	// next is the item at which the following page begins, if hasNext is true.
	next    agendaItem
	hasNext bool
}

// dueMessage is a message whose value lies between start and end in duePage.values.
type dueMessage struct {
	start, end int
	age        time.Duration
}

// readPage replaces a page by the following one.
func (r agendaReader) readPage(t *table, tree *btree.BTreeG[agendaItem], page *duePage) {
	c := r.cache
	c.mu.Lock()
	defer c.mu.Unlock()

	from := page.next
	*page = duePage{messages: page.messages[:0], values: page.values[:0]}
	if r.table() != t {
		return
	}

	now := c.now()
	tree.AscendGreaterOrEqual(from, func(item agendaItem) bool {
		if len(page.messages) == entriesPerLock || len(page.values) >= walkBatchBytes {
			page.next = item
			page.hasNext = true
			return false
		}

		// Readers must not see a write that is hidden until its commit, so its message is left to a later request.
		if e := t.slots.at(item.slot).entry; c.hiddenWrites.committedVersion(t, e.key()) == nil {
			start := len(page.values)
			page.values = append(page.values, e.value()...)
			page.messages = append(page.messages, dueMessage{start, len(page.values), age(e.writtenAt, now)})
		}
		return true
	})
}
