package ledger

import (
	"iter"
	"runtime"
	"slices"
	"sync"
	"time"
)

// An effect that has failed with an ordinary error, or was interrupted, may have happened. This file finds such
// effects, and lists the ended messages about which the master has advice. The list is in memory, so that it also
// has the messages that were evicted in this term.

// maxDoubts limits the list of ended messages that an operator should check. A full list takes about 25 MB.
const maxDoubts = 100_000

// doubtsPerLock is how many messages of that list are read before deliveries may go on.
const doubtsPerLock = 2048

// EffectsInDoubt returns the effects that may or may not have happened, because they were interrupted or have failed
// with an ordinary error. It omits those that an undo with the same id has reversed. If the message is done, it returns
// only those of [Record.Unknown], because the handler has ignored the other failures on purpose.
func (r *Record) EffectsInDoubt() (all []Effect) {
	if r.Stage() == StageDone {
		return r.Unknown()
	}

	covered := r.coveredIDs()
	for _, e := range r.Effects {
		isOpen := !e.isSettled() && !e.IsMark() && !e.Retried
		if isOpen && !covered[e.ID] {
			all = append(all, e)
		}
	}
	return all
}

// NeedsCheck reports whether an operator should find out from the receiving systems what has happened for this message.
// That is so if the message has not succeeded, and either has an effect with an unknown outcome or has lost its id to
// another message. An operator's acknowledgement ends that need.
func (r *Record) NeedsCheck() bool {
	if r.Stage() == StageDone || r.Acknowledged {
		return false
	}
	return r.IsReplaced() || len(r.EffectsInDoubt()) > 0
}

// HasOverruledCancel reports whether an operator has cancelled the message, but the attempt in progress has completed
// it anyway. It returns false once an operator has acknowledged that.
func (r *Record) HasOverruledCancel() bool { return r.OverruledCancel != 0 && !r.Acknowledged }

// KeyOf returns the idempotency key of one of the message's effects.
func (r *Record) KeyOf(e Effect) string { return Key(r.Workflow, r.ID(), r.Stamp, e.Name, e.ID) }

// ConflictError is the error of a request that httphook.Middleware has answered with 409. The adapter declares
// that status in no other way.
const ConflictError = "status 409 Conflict"

// IsSettledConflict reports whether an HTTP request was answered with 409 and has left nothing behind: its last attempt
// has run to its end, its undos have succeeded, and the outcomes of all effects are known. The status 409 does not end
// a message permanently, but a further delivery of this one would change nothing.
func (r *Record) IsSettledConflict() bool {
	isConflict := r.Conflict || (r.Origin() == FromRequest && r.Error == ConflictError)
	if !isConflict || r.Open {
		return false
	}

	isUndone := len(r.Undos()) > 0 && r.OwedUndo() == ""
	return isUndone && len(r.EffectsInDoubt()) == 0
}

// Doubt describes a message that an operator should check: an effect may have happened although the message has not
// succeeded, or the message is done despite a cancel. See [Record.NeedsCheck] and [Record.HasOverruledCancel].
type Doubt struct {
	Key, Workflow string
	At            time.Time
	// Effect and EffectKey are the name and the idempotency key of an effect that may have happened, for the advice to
	// the operator. They may be empty.
	Effect, EffectKey string
	// Replaced is the result of [Record.IsReplaced], and Overruled that of [Record.HasOverruledCancel].
	Replaced, Overruled bool
	// PartlyDone says that no effect needs a check, and that the message is listed for [Record.IsPartlyDone].
	PartlyDone bool
	// Stage decides whether the message can still run.
	Stage Stage
}

// Doubt returns what the advice to the operator says about this record. at is when the message last changed. If several
// effects may have happened, it prefers one that was interrupted to one that has failed.
func (r *Record) Doubt(at time.Time) Doubt {
	d := Doubt{Key: r.Key, Workflow: r.Workflow, At: at, Replaced: r.IsReplaced(), Overruled: r.HasOverruledCancel()}
	d.Stage = r.Stage()
	d.PartlyDone = r.IsPartlyDone() && !r.NeedsCheck()
	if advanced := time.UnixMilli(r.Advanced); d.PartlyDone && advanced.After(at) {
		d.At = advanced // a completed inner delivery does not count as a change
	}

	effects := withoutEnclosingParts(r.EffectsInDoubt())
	if len(effects) > 0 {
		interrupted := slices.IndexFunc(effects, func(e Effect) bool { return e.State == EffectBegun })
		first := effects[max(0, interrupted)]
		d.Effect = first.Name
		d.EffectKey = r.KeyOf(first)
	}
	return d
}

// withoutEnclosingParts removes the parts inside which another of the effects has run. The receiver has got the key of
// that effect, and not the part's.
func withoutEnclosingParts(effects []Effect) []Effect {
	enclosing := map[string]bool{}
	for _, e := range effects {
		for i := range len(e.ID) {
			if e.ID[i] == '/' {
				enclosing[e.ID[:i+1]] = true
			}
		}
	}
	return slices.DeleteFunc(effects, func(e Effect) bool { return enclosing[InnerPrefix(e.Name, e.ID)] })
}

// doubtList contains the messages that are not in flight, and that an operator should check. It is reset with each
// term.
type doubtList struct {
	// mu guards the fields below. It is locked after the store.
	mu     sync.Mutex
	doubts map[string]Doubt
	// searched says that the store was searched in this term. overflowed says that the list had no room for a doubt.
	searched, overflowed bool
}

// needsAttention reports whether an operator should look at a message that has ended.
func (r *Record) needsAttention() bool {
	return r.NeedsCheck() || r.HasOverruledCancel() || r.IsPartlyDone()
}

// update adds a record to the list if an operator should check it, and otherwise removes it. age is the time since its
// message has changed.
func (list *doubtList) update(r *Record, age time.Duration) {
	belongs := !r.Stage().IsInFlight() && r.needsAttention()

	list.mu.Lock()
	defer list.mu.Unlock()
	delete(list.doubts, r.Key)

	if !belongs {
		return
	}

	switch d := r.Doubt(time.Now().Add(-age)); {
	case d.PartlyDone && len(list.doubts) >= maxDoubts/10:
		// Batches can fail by the thousand, and must leave room for the effects in doubt.
	case len(list.doubts) < maxDoubts:
		list.doubts[r.Key] = d
	default:
		list.overflowed = true
	}
}

// reset empties the list. searched says whether the store needs no search.
func (list *doubtList) reset(searched bool) {
	list.mu.Lock()
	defer list.mu.Unlock()
	list.doubts = map[string]Doubt{}
	list.searched = searched
	list.overflowed = false
}

// beginSearch reports whether the store has yet to be searched in this term, and counts that search as done.
func (list *doubtList) beginSearch() (needed bool) {
	list.mu.Lock()
	defer list.mu.Unlock()
	needed = !list.searched
	list.searched = true
	return needed
}

// VisitDoubts calls visit for each ended message that an operator should check, and reports whether there are more than
// the list has room for. Messages of earlier terms are listed only after [Ledger.FindDoubts]. Deliveries wait while
// visit runs, so it must be quick. A message that ends again during the call may be visited twice.
func (l *Ledger) VisitDoubts(visit func(Doubt)) (overflowed bool) {
	l.doubts.mu.Lock()
	defer l.doubts.mu.Unlock()

	visited := 0
	for _, d := range l.doubts.doubts {
		visit(d)

		visited++
		if visited%doubtsPerLock == 0 {
			l.doubts.mu.Unlock()
			runtime.Gosched()
			l.doubts.mu.Lock()
		}
	}
	return l.doubts.overflowed
}

// FindDoubts reads the records with these keys, and lists the messages that an operator should check. Only the first
// call in each term does so. It reads with Store.Peek, because a Load counts as a use, and the store would then evict
// younger done messages before these.
func (l *Ledger) FindDoubts(keys iter.Seq[string]) {
	if !l.doubts.beginSearch() {
		return
	}

	for key := range keys {
		l.store.Lock()
		if !l.Holds(key) {
			r := l.store.Peek(key)
			l.doubts.update(&r, r.Age)
		}
		l.store.Unlock()
	}
}
