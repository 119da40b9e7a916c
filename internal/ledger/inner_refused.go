package ledger

import "slices"

// A handler may go on after the cluster has refused one of its inner deliveries. Its record then gets Loose.Incomplete.
// This file keeps the names of the refused messages, and clears that flag when all of them are done.

// maxInnerBytes limits the size of RefusedInner, which names the calls of Deliver that the cluster has refused inside
// one message's handler. If the names are longer, none of them is stored.
const maxInnerBytes = 4 << 10

// maxAllInnerBytes limits the size of RefusedInner for all half-done messages together, because that takes memory in
// which the store would otherwise remember done messages.
const maxAllInnerBytes = 64 << 10

// Inner names a message that the handler of another one delivers.
type Inner struct {
	Workflow string `json:"workflow"`
	ID       string `json:"id"`
}

// storableInner returns the names if they can all be stored, and otherwise nil.
func storableInner(refused []Inner) []Inner {
	if sizeOfInner(refused) > maxInnerBytes {
		return nil
	}
	return refused
}

func sizeOfInner(refused []Inner) (size int) {
	for _, p := range refused {
		size += len(p.Workflow) + len(p.ID) + 2
	}
	return size
}

// hasRoomForInner reports whether the list has room for the record, and for the names in its field RefusedInner.
func (list *looseList) hasRoomForInner(r *Record) bool {
	list.mu.Lock()
	defer list.mu.Unlock()

	ends := list.kindOf(r).ends
	if len(ends) >= maxLoose {
		return false
	}

	size := sizeOfInner(r.RefusedInner)
	for _, end := range ends {
		size += sizeOfInner(end.RefusedInner)
	}
	return size <= maxAllInnerBytes
}

func (r *Record) hasIncompleteEffect() bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.Incomplete })
}

// inheritRefused prepares RefusedInner, the refused calls of Deliver inside the handler, for a new attempt. It is
// called before the record changes. The new attempt repeats those calls, unless they were inside a completed effect,
// which it skips. So the list is kept only if there is such an effect. It is dropped if the last attempt was
// interrupted, because that attempt has not reported its refused calls.
func (r *reservation) inheritRefused() {
	skipsInner := r.hasIncompleteEffect()
	r.lacksRefused = skipsInner && (r.Open || len(r.RefusedInner) == 0)
	if !skipsInner || r.lacksRefused {
		r.RefusedInner = nil
	}
}

// refusedAtEnd returns the value of RefusedInner at the end of a delivery: the calls of Deliver inside the handler that
// the cluster has refused, in this attempt or an earlier one. It returns nil if some of them are unknown, or if neither
// the operator nor a further attempt needs them.
func (r *reservation) refusedAtEnd(end *Call) []Inner {
	reported := storableInner(end.RefusedInner)
	isUnreported := end.Incomplete && len(reported) == 0
	mayBeRetried := r.Stage().IsPending() || r.Stage() == StageCancelled
	isNeeded := r.Loose.Incomplete || (mayBeRetried && r.hasIncompleteEffect())
	if r.lacksRefused || isUnreported || !isNeeded {
		return nil
	}

	refused := slices.Clone(r.RefusedInner)
	for _, p := range reported {
		if !slices.Contains(refused, p) {
			refused = append(refused, p)
		}
	}
	return storableInner(refused)
}

// SettleInner checks the messages that may be half done because the cluster refused calls of Deliver inside their
// handlers. If all the refused messages are done by now, it ends the advice about the outer message. It does not wait
// for the commit.
func (l *Ledger) SettleInner() {
	for _, end := range l.LooseEnds() {
		if len(end.RefusedInner) > 0 {
			l.settleInner(end)
		}
	}
}

// settleInner clears Loose.Incomplete of one message if all the messages that were refused inside its handler are done
// by now. If the message has an effect with an unknown outcome, Loose then names that effect instead. If some of the
// refused messages are not done, settleInner only shortens their list, up to the first of those.
func (l *Ledger) settleInner(end LooseEnd) {
	l.store.Lock()
	defer l.store.Unlock()

	missing := end.RefusedInner
	for len(missing) > 0 && l.isDone(missing[0]) {
		missing = missing[1:]
	}
	if len(missing) > 0 {
		l.loose.setRefused(end.Key, missing)
		return
	}

	// The record may have been evicted, or retried since it was listed.
	r := l.load(end.Key)
	if !r.Loose.Incomplete || l.Holds(end.Key) {
		l.loose.dropIncomplete(end.Key)
		return
	}

	r.dropLooseEnd()
	r.Loose.Effect = r.firstUnknown().Name
	r.Tidied = true
	if l.store.Save(&r) == nil {
		l.loose.dropIncomplete(end.Key)
		l.loose.add(&r, 0)
	}
}

// isDone reports whether the message of an inner delivery is done. It does not delay the eviction of its record.
func (l *Ledger) isDone(p Inner) bool {
	return slices.ContainsFunc([]string{p.ID, SecondKey(p.Workflow, p.ID)}, func(key string) bool {
		r := l.store.Peek(key)
		return r.isDoneBy(p.Workflow)
	})
}

// setRefused replaces the refused inner deliveries that the list has for a message.
func (list *looseList) setRefused(key string, refused []Inner) {
	list.mu.Lock()
	defer list.mu.Unlock()
	for _, kind := range list.kinds {
		end := kind.ends[key]
		if end.Loose.Incomplete {
			end.RefusedInner = refused
			kind.ends[key] = end
		}
	}
}

// dropIncomplete removes a message from the list, if it is listed because of Loose.Incomplete.
func (list *looseList) dropIncomplete(key string) {
	list.mu.Lock()
	defer list.mu.Unlock()
	for _, kind := range list.kinds {
		if kind.ends[key].Loose.Incomplete {
			delete(kind.ends, key)
		}
	}
}
