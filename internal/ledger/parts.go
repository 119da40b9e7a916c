package ledger

import "slices"

// A handler may deliver further messages, its parts, and go on after the cluster has refused one of them. Its record
// then gets Loose.Incomplete. This file keeps the names of the refused parts, and clears that flag when all of them are
// done.

// maxPartBytes limits the size of Journal.Parts, which names the calls of Deliver that the cluster has refused inside
// one message's handler. If the names are longer, none of them is stored.
const maxPartBytes = 4 << 10

// maxAllPartBytes limits the size of Journal.Parts for all half-done messages together, because that takes memory in
// which the store would otherwise remember done messages.
const maxAllPartBytes = 64 << 10

// Part names a message that the handler of another one delivers.
type Part struct {
	Workflow string `json:"workflow"`
	ID       string `json:"id"`
}

// storableParts returns the parts if they can all be stored, and otherwise nil.
func storableParts(parts []Part) []Part {
	if sizeOfParts(parts) > maxPartBytes {
		return nil
	}
	return parts
}

func sizeOfParts(parts []Part) (size int) {
	for _, p := range parts {
		size += len(p.Workflow) + len(p.ID) + 2
	}
	return size
}

// hasRoomForParts reports whether the list has room for the record, and for the names in its field Parts.
func (list *looseList) hasRoomForParts(r *Record) bool {
	list.mu.Lock()
	defer list.mu.Unlock()

	ends := list.kindOf(r).ends
	if len(ends) >= maxLoose {
		return false
	}

	size := sizeOfParts(r.Parts)
	for _, end := range ends {
		size += sizeOfParts(end.Parts)
	}
	return size <= maxAllPartBytes
}

func (r *Record) hasIncompleteEffect() bool {
	return slices.ContainsFunc(r.Effects, func(e Effect) bool { return e.Incomplete })
}

// inheritParts prepares Journal.Parts, the refused calls of Deliver inside the handler, for a new attempt. It is called
// before the record changes. The new attempt repeats those calls, unless they were inside a completed effect, which it
// skips. So the list is kept only if there is such an effect. It is dropped if the last attempt was interrupted,
// because that attempt has not reported its refused calls.
func (r *reservation) inheritParts() {
	skipsParts := r.hasIncompleteEffect()
	r.lacksParts = skipsParts && (r.Open || len(r.Parts) == 0)
	if !skipsParts || r.lacksParts {
		r.Parts = nil
	}
}

// partsAtEnd returns the value of Journal.Parts at the end of a delivery: the calls of Deliver inside the handler that
// the cluster has refused, in this attempt or an earlier one. It returns nil if some of them are unknown, or if neither
// the operator nor a further attempt needs them.
func (r *reservation) partsAtEnd(end *Call) []Part {
	reported := storableParts(end.Parts)
	isUnreported := end.Incomplete && len(reported) == 0
	mayRunAgain := r.State != StateDone && !r.isFinal()
	isNeeded := r.Loose.Incomplete || (mayRunAgain && r.hasIncompleteEffect())
	if r.lacksParts || isUnreported || !isNeeded {
		return nil
	}

	parts := slices.Clone(r.Parts)
	for _, p := range reported {
		if !slices.Contains(parts, p) {
			parts = append(parts, p)
		}
	}
	return storableParts(parts)
}

// SettleParts checks the messages that may be half done because the cluster refused calls of Deliver inside their
// handlers. If all the refused messages are done by now, it ends the advice about the outer message. It does not wait
// for the commit.
func (l *Ledger) SettleParts() {
	for _, end := range l.LooseEnds() {
		if len(end.Parts) > 0 {
			l.settleParts(end)
		}
	}
}

// settleParts clears Loose.Incomplete of one message if all the messages that were refused inside its handler are done
// by now. If the message has an effect with an unknown outcome, Loose then names that effect instead. If some of the
// refused messages are not done, settleParts only shortens their list, up to the first of those.
func (l *Ledger) settleParts(end LooseEnd) {
	l.store.Lock()
	defer l.store.Unlock()

	missing := end.Parts
	for len(missing) > 0 && l.isDone(missing[0]) {
		missing = missing[1:]
	}
	if len(missing) > 0 {
		l.loose.setParts(end.Key, missing)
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
func (l *Ledger) isDone(p Part) bool {
	return slices.ContainsFunc([]string{p.ID, SecondKey(p.Workflow, p.ID)}, func(key string) bool {
		r := l.store.Peek(key)
		return r.isDoneBy(p.Workflow)
	})
}

// setParts replaces the refused inner deliveries that the list has for a message.
func (list *looseList) setParts(key string, parts []Part) {
	list.mu.Lock()
	defer list.mu.Unlock()
	for _, kind := range list.kinds {
		end := kind.ends[key]
		if end.Loose.Incomplete {
			end.Parts = parts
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
