package ledger

import (
	"slices"
	"time"
)

// saveDelay is how long a change that nobody waits for may stay in memory, so that it shares a write with the next.
const saveDelay = 2 * time.Millisecond

// Delaying is a [Store] for which the result of an effect may wait for the next write of its record.
type Delaying interface {
	// MayDelay reports whether a write of this record in flight may wait for saveDelay, and has room to grow by so many
	// bytes. If so, Save accepts that write with Record.Overdraws. The ledger holds the store's lock.
	MayDelay(key string, growth int) bool
}

// delayedSave is a change of a record that has to be saved by the time due.
type delayedSave struct {
	reservation *reservation
	due         time.Time
}

// saveSoon saves a record within saveDelay, unless another call has saved it by then.
func (l *Ledger) saveSoon(r *reservation) {
	if r.unsaved {
		return
	}

	r.unsaved = true
	l.unsaved = append(l.unsaved, delayedSave{r, time.Now().Add(saveDelay)})
	if !l.isSaveTimed {
		l.isSaveTimed = true
		time.AfterFunc(saveDelay, l.saveDue)
	}
}

// promiseRoom reports whether the results of a record may wait for its next write. The handler goes on meanwhile, so
// that write then succeeds even if another writer has taken the room. All delayed writes have to fit together.
func (l *Ledger) promiseRoom(r *reservation) bool {
	store, delays := l.store.(Delaying)
	if !delays || !store.MayDelay(r.Key, (len(l.unsaved)+1)*MaxResults) {
		return false
	}

	r.Overdraws = true
	l.promised = append(l.promised, r)
	l.hasPromised.Store(true)
	return true
}

// SavePromised writes the results that wait for the next write of their record. It has to run before a program's other
// changes, because a handler may have derived those from a result. The log then has the result first.
func (l *Ledger) SavePromised() {
	if !l.hasPromised.Load() {
		return
	}

	l.store.Lock()
	defer l.store.Unlock()
	l.savePromised()
}

// savePromised is SavePromised for a caller that holds the store's lock.
func (l *Ledger) savePromised() {
	for _, r := range l.promised {
		if !l.isPromiseOver(r) {
			_ = l.save(r) // The next call that needs the write gets the error too.
		}
	}
	l.forgetPastPromises()
}

// isPromiseOver reports whether a record of l.promised has been written or released.
func (l *Ledger) isPromiseOver(r *reservation) bool {
	return !r.Overdraws || l.reservations[r.Key] != r
}

// forgetPastPromises shortens l.promised to the records that still wait.
func (l *Ledger) forgetPastPromises() {
	l.promised = slices.DeleteFunc(l.promised, l.isPromiseOver)
	l.hasPromised.Store(len(l.promised) > 0)
}

// saveOrShare saves a change that is committed with whatever follows it. Each write contains the whole record, so the
// change shares a write with the next one if effects are running, or if the message has many.
func (l *Ledger) saveOrShare(r *reservation) error {
	if len(r.running) == 0 && r.Entries() <= manyEffects {
		return l.save(r)
	}
	l.saveSoon(r)
	return nil
}

// saveDue writes the changes that have waited for half of saveDelay. The others go on waiting, because their next call
// is likely to save them anyway. saveDue locks the store.
func (l *Ledger) saveDue() {
	l.store.Lock()
	defer l.store.Unlock()

	limit := time.Now().Add(saveDelay / 2)
	n := slices.IndexFunc(l.unsaved, func(d delayedSave) bool { return d.reservation.unsaved && d.due.After(limit) })
	if n < 0 {
		l.saveAll()
		l.isSaveTimed = false
		return
	}

	l.saveOldest(n)
	time.AfterFunc(time.Until(l.unsaved[0].due), l.saveDue)
}

// saveAll writes all changes that saveSoon has delayed. The caller holds the store's lock.
func (l *Ledger) saveAll() { l.saveOldest(len(l.unsaved)) }

// saveOldest writes the first n changes that saveSoon has delayed. The caller holds the store's lock.
func (l *Ledger) saveOldest(n int) {
	for _, d := range l.unsaved[:n] {
		if r := d.reservation; r.unsaved && l.reservations[r.Key] == r {
			_ = l.save(r) // the next call that needs the write gets the error too
		}
	}
	l.unsaved = slices.Delete(l.unsaved, 0, n)
	l.forgetPastPromises()
}
