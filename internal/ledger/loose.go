package ledger

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"
)

// A message has a loose end if it is no longer in flight, but may be half done. The record says so, and the master
// keeps a list of such records for its advice.
const (
	looseTime = 24 * time.Hour
	maxLoose  = 1000
)

// Refused is the loose end of a message that a planned stop has refused, although its source may not deliver it again.
const Refused = "(refused)"

// Exhausted is the loose end of a message that has failed in the last delivery that its source makes. It may still be
// in flight.
const Exhausted = "(exhausted)"

// LooseEnd describes a message whose record has Journal.Loose.
type LooseEnd struct {
	Key, Workflow, Effect string
	At                    time.Time
}

// HasLooseEnd reports whether an operator should look at the message, although it is not in flight.
func (r *Record) HasLooseEnd() bool { return r.Loose != "" && r.Age < looseTime }

// looseEffect returns the loose end with which a delivery ends, or "". unread is a completed effect whose result the
// handler has not read, or Exhausted.
func (r *reservation) looseEffect(unread string) string {
	last := len(r.Effects) - 1
	for last > 0 && r.Effects[last].Nested { // the outer effect says whether another try is needed
		last--
	}
	switch {
	case unread == Exhausted && r.State != StateCancelled:
		return Exhausted
	case r.State != StateDone && !r.isFinal():
		return ""
	case r.isFinal() && last > 0 && r.Effects[last].State == EffectFailed:
		return r.Effects[last].Name
	case unread == "" && len(r.doubted) > 0 && r.marks == 0: // an undo gives up the effects in doubt
		return r.doubted[0].Name
	}
	return unread
}

// looseList has up to maxLoose loose ends. It begins anew with each term.
type looseList struct {
	// mu guards the fields below, so that the status does not wait for the store. It is locked after the store.
	mu   sync.Mutex
	ends map[string]LooseEnd
	// searched says that the store was searched in this term, and overflowed that a loose end has found no room since.
	searched, overflowed bool
}

// add lists a record if it has a loose end.
func (list *looseList) add(r *Record, age time.Duration) {
	if r.Loose == "" {
		return
	}
	list.mu.Lock()
	defer list.mu.Unlock()
	if len(list.ends) >= maxLoose {
		list.overflowed = true
		return
	}
	list.ends[r.Key] = LooseEnd{r.Key, r.Workflow, r.Loose, time.Now().Add(-age)}
}

// remove takes the loose end from a record and from the list.
func (list *looseList) remove(r *Record) {
	if r.Loose == "" {
		return
	}
	list.mu.Lock()
	defer list.mu.Unlock()
	r.Loose = ""
	delete(list.ends, r.Key)
}

func (list *looseList) reset() {
	list.mu.Lock()
	defer list.mu.Unlock()
	list.ends, list.searched, list.overflowed = map[string]LooseEnd{}, false, false
}

// beginSearch reports whether the store may have loose ends for which the list has room.
func (list *looseList) beginSearch() bool {
	list.mu.Lock()
	defer list.mu.Unlock()
	needed := !list.searched || list.overflowed && len(list.ends) < maxLoose/2
	if needed {
		list.searched, list.overflowed = true, false
	}
	return needed
}

// LooseEnds returns up to 1,000 loose ends of the last day. Those of earlier terms need [Ledger.FindLooseEnds].
func (l *Ledger) LooseEnds() []LooseEnd {
	l.loose.mu.Lock()
	defer l.loose.mu.Unlock()
	maps.DeleteFunc(l.loose.ends, func(_ string, e LooseEnd) bool { return time.Since(e.At) >= looseTime })
	return slices.Collect(maps.Values(l.loose.ends))
}

// FindLooseEnds lists the loose ends among the records with these keys. It reads the keys only if the list may lack
// some, which is usually once in a term.
func (l *Ledger) FindLooseEnds(keys iter.Seq[string]) {
	if !l.loose.beginSearch() {
		return
	}
	for key := range keys {
		l.store.Lock()
		if r := l.load(key); r.HasLooseEnd() {
			l.loose.add(&r, r.Age)
		}
		l.store.Unlock()
	}
}

// Acknowledge ends the listed loose ends, and those of the records with these keys. It does not wait for the commit.
func (l *Ledger) Acknowledge(keys iter.Seq[string]) {
	if l.lease(l.term.Load()) == 0 {
		return
	}
	defer l.loose.reset() // the next search finds what has come meanwhile, or could not be saved
	for key := range keys {
		l.store.Lock()
		if r := l.load(key); r.HasLooseEnd() {
			r.Loose = ""
			_ = l.store.Save(&r)
		}
		l.store.Unlock()
	}
}
