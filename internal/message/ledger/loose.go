package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"
)

// A message has a loose end if it is no longer in flight, but may be half done. Its record says so, and the master
// keeps a list of such records, from which it gives advice to the operator.
const (
	// LooseEndLifetime is for how long the operator gets advice about such a message.
	LooseEndLifetime = 24 * time.Hour
	maxLoose         = 1000 // how many such messages of each kind are listed
)

// Loose says why a message may be half done, so that an operator should look at it. That is called a loose end. At most
// one field is set.
type Loose struct {
	// Effect is the name of an effect that an operator should check although the message has ended.
	Effect string
	// Refused says that a planned stop has refused the message, although its source may not deliver it again.
	Refused bool
	// Exhausted says that the message has failed, and that its source has used up its limit of deliveries. The message
	// may still be in flight.
	Exhausted bool
	// Incomplete says that the handler has called Deliver for a further message, and has gone on although the cluster
	// refused that call.
	Incomplete bool
	// Evictable says that the message has failed for good with a checkpoint, and that its workflow had no room to set
	// it aside.
	Evictable bool
}

// IsSet reports whether l contains a reason why the message may be half done.
func (l Loose) IsSet() bool { return l != Loose{} }

// loose returns why the message may be half done, according to an OpEnd. If the call has several reasons, it returns
// the most important one.
func (c *Call) loose() Loose {
	return cmp.Or(Loose{Exhausted: c.Exhausted}, Loose{Effect: c.Unread}, Loose{Incomplete: c.Incomplete})
}

// LooseEnd describes a message that may be half done, for the advice to the operator. Its record has Journal.Loose.
type LooseEnd struct {
	Key, Workflow string
	Loose         Loose
	At            time.Time
	// Doubt names an effect that may have happened, if the message has one.
	Doubt Doubt
	// Unkept counts the workflow's further messages that a planned stop has refused, and for which no record was
	// stored.
	Unkept int
}

// LooseEnd describes why the message may be half done. at is when its record was written.
func (r *Record) LooseEnd(at time.Time) LooseEnd {
	return LooseEnd{
		Key:      r.Key,
		Workflow: r.Workflow,
		Loose:    r.Loose,
		At:       at,
		Doubt:    r.Doubt(at),
		Unkept:   int(r.Unkept),
	}
}

// dropLooseEnd clears Loose, the note that the message may be half done, and the fields that only describe that note.
func (r *Record) dropLooseEnd() {
	if r.Stage() == StageDone {
		r.RefusedInner = nil
	}
	r.Loose = Loose{}
	r.Unkept = 0
}

// HasLooseEnd reports whether an operator should look at the message, although it is not in flight.
func (r *Record) HasLooseEnd() bool {
	return r.Loose.IsSet() && r.Age < LooseEndLifetime && !r.hasLooseEndOfDecline()
}

// looseAtEnd returns why the message may be half done after the end of this delivery, or the zero Loose.
func (r *reservation) looseAtEnd(end *Call) Loose {
	switch {
	case r.IsSetAside(): // the status reports it anyway
		return Loose{}
	case end.Exhausted && r.Stage() != StageCancelled:
		return Loose{Exhausted: true}
	case r.Stage() != StageDone && !r.Stage().IsFinal():
		return Loose{}
	case r.Stage().IsFinal() && r.KeepsCheckpoint():
		return Loose{Evictable: true}
	case r.Stage().IsFinal() && r.marks == 0 && r.UnfinishedEach() != "":
		return Loose{Effect: r.UnfinishedEach()}
	case r.Stage().IsFinal() && r.failedLastEffect() != "":
		return Loose{Effect: r.failedLastEffect()}
	case r.hasIncompleteEffect():
		return cmp.Or(end.loose(), Loose{Incomplete: true})
	}
	return cmp.Or(end.loose(), Loose{Effect: r.firstUnknown().Name})
}

// failedLastEffect returns the name of the message's last effect if that has failed with an ordinary error, and another
// effect has begun before it. Otherwise it returns "". Effects inside another effect do not count as the last one.
func (r *Record) failedLastEffect() string {
	last := len(r.Effects) - 1
	for last > 0 && r.Effects[last].Nested { // the outer effect says whether another try is needed
		last--
	}

	if last > 0 && r.Effects[last].State == EffectFailed {
		return r.Effects[last].Name
	}
	return ""
}

// looseList lists the messages that may be half done. It has up to maxLoose for each kind of reason, so that no kind
// displaces another. It is reset with each term.
type looseList struct {
	// mu guards the fields below, so that the status does not wait for the store. It is locked after the store.
	mu    sync.Mutex
	kinds [4]looseKind
	// searched says that the store was searched in this term.
	searched bool
}

// looseKind is the part of a looseList for one kind of reason.
type looseKind struct {
	ends map[string]LooseEnd
	// overflowed says that a message has found no room in ends since the last search.
	overflowed bool
}

// kindOf returns the part of the list to which a record belongs.
func (list *looseList) kindOf(r *Record) *looseKind {
	switch {
	case r.Loose.Exhausted:
		return &list.kinds[0]
	case r.Unkept > 0:
		return &list.kinds[1]
	case r.Loose.Refused:
		return &list.kinds[2]
	}
	return &list.kinds[3]
}

// add lists a record if its field Loose is set. age is the time since the record was written.
func (list *looseList) add(r *Record, age time.Duration) {
	if !r.Loose.IsSet() {
		return
	}

	list.mu.Lock()
	defer list.mu.Unlock()
	list.forget(r.Key)
	if kind := list.kindOf(r); len(kind.ends) < maxLoose {
		kind.ends[r.Key] = r.LooseEnd(time.Now().Add(-age))
	} else {
		kind.overflowed = true
	}
}

// remove clears the field Loose of a record, and removes the record from the list.
func (list *looseList) remove(r *Record) {
	if !r.Loose.IsSet() {
		return
	}
	list.mu.Lock()
	defer list.mu.Unlock()
	r.dropLooseEnd()
	list.forget(r.Key)
}

// forget removes a key from the list. The caller holds list.mu.
func (list *looseList) forget(key string) {
	for _, kind := range list.kinds {
		delete(kind.ends, key)
	}
}

func (list *looseList) reset() {
	list.mu.Lock()
	defer list.mu.Unlock()
	list.searched = false
	for i := range list.kinds {
		list.kinds[i] = looseKind{ends: map[string]LooseEnd{}}
	}
}

// beginSearch reports whether the store should be searched for half-done messages, and counts that search as done. A
// search is needed once in each term, and again when a part of the list that had overflowed is less than half full.
func (list *looseList) beginSearch() (needed bool) {
	list.mu.Lock()
	defer list.mu.Unlock()
	needed = !list.searched
	list.searched = true

	for i := range list.kinds {
		if kind := &list.kinds[i]; kind.overflowed && len(kind.ends) < maxLoose/2 {
			needed = true
			kind.overflowed = false
		}
	}
	return needed
}

// LooseEnds returns the listed messages of the last day that may be half done. Those of earlier terms are listed only
// after [Ledger.FindLooseEnds].
func (l *Ledger) LooseEnds() (all []LooseEnd) {
	l.loose.mu.Lock()
	defer l.loose.mu.Unlock()
	for _, kind := range l.loose.kinds {
		maps.DeleteFunc(kind.ends, func(_ string, e LooseEnd) bool { return time.Since(e.At) >= LooseEndLifetime })
		all = slices.AppendSeq(all, maps.Values(kind.ends))
	}
	return all
}

// FindLooseEnds reads the records with these keys, and lists the messages that may be half done. It does so only if the
// list may be incomplete, which is usually once in a term. It reads with Store.Peek, because a Load counts as a use,
// and the store would then evict younger done messages before these.
func (l *Ledger) FindLooseEnds(keys iter.Seq[string]) {
	if !l.loose.beginSearch() {
		return
	}
	for key := range keys {
		l.store.Lock()
		if r := l.store.Peek(key); r.HasLooseEnd() && !l.Holds(key) {
			l.loose.add(&r, r.Age)
		}
		l.store.Unlock()
	}
}
