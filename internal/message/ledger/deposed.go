package ledger

import (
	"errors"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A deposed master may have gone on with a message, and an effect that it has begun counts as repeated when it runs
// here. Each master records the start of an effect before the effect runs, so its last record shows which those are.
//
// That suffices only if commits need a quorum. Otherwise two masters can have run an effect at the same time, which no
// record shows. Every further effect then counts as repeated, so that the message is at least listed.

// SetQuorum records whether a commit needs a quorum.
func (l *Ledger) SetQuorum(isNeeded bool) { l.hasQuorum.Store(isNeeded) }

// DeposedStore is a [Store] that also has the records of deposed masters.
type DeposedStore interface {
	// Deposed returns the last record that each deposed master had under a key. ok is false if one cannot be read.
	Deposed(key string) (all []record.Record, ok bool)
}

// Contested is a [Store] that may replace a record by the version from the other side of a split.
type Contested interface {
	// IsContested reports whether the store waits for the end of an attempt to compare the two versions.
	IsContested(key string) bool
	// IsPaused reports whether the store waits for the versions of the other side.
	IsPaused() bool
}

// errContested refuses an effect, because the other side of a split may have completed it.
var errContested = errors.New("another master has worked on the message during a split")

// isContested reports whether no attempt and no effect of the message with this key may begin.
func (l *Ledger) isContested(key string) bool {
	store, ok := l.store.(Contested)
	return ok && store.IsContested(key)
}

// deposedWork is what the deposed masters have begun of one message.
type deposedWork struct {
	effects map[effectName]bool
	// names has the effects that have run without a journal; see Journal.Earlier.
	names []string
	// lastPart has the highest number of a part that has begun, by the name of the checkpoint.
	lastPart map[string]uint64
}

// loadDeposedWork returns what deposed masters have begun of a message. It returns nil if none had the message, or if
// their records do not show that for certain. The caller holds the store's lock.
func (l *Ledger) loadDeposedWork(r *record.Record) *deposedWork {
	if !r.Diverged || !l.hasQuorum.Load() {
		return nil
	}
	store, ok := l.store.(DeposedStore)
	if !ok {
		return nil
	}
	all, ok := store.Deposed(r.Key)
	if !ok || len(all) == 0 {
		return nil
	}

	work := &deposedWork{effects: map[effectName]bool{}, lastPart: map[string]uint64{}}
	for i := range all {
		other := &all[i]
		isSameMessage := other.Kind == record.Delivery && other.Workflow == r.Workflow && other.Stamp == r.Stamp
		// The record of a message that has ended may have dropped its effects.
		if !isSameMessage || other.Stage() != record.StageActive || !work.add(other) {
			return nil
		}
	}
	return work
}

// add adds the effects of a deposed master's record. It returns false if a checkpoint is damaged.
func (w *deposedWork) add(r *record.Record) bool {
	w.names = append(w.names, r.Earlier...)
	for _, e := range r.Effects {
		w.effects[effectName{e.Name, e.ID}] = true
	}

	for _, p := range r.Checkpoints {
		if p.Unreadable != nil {
			return false
		}
		w.lastPart[p.Name] = max(w.lastPart[p.Name], p.Last)
	}
	return true
}

// mayHaveBegun reports whether a deposed master can have begun an effect.
func (w *deposedWork) mayHaveBegun(n effectName) bool {
	if w.effects[n] || slices.Contains(w.names, n.name) {
		return true
	}

	// A done part has no entry, and neither have the effects inside it.
	for name, last := range w.lastPart {
		if number, _ := codec.PartNumber(name, n.name, n.id); number > 0 && number <= last {
			return true
		}
	}
	return false
}

// mayHaveRunElsewhere reports whether an effect may have run although this journal does not list it.
func (r *reservation) mayHaveRunElsewhere(n effectName) bool {
	if slices.Contains(r.Earlier, n.name) {
		return true
	}
	return r.Diverged && (r.deposed == nil || r.deposed.mayHaveBegun(n))
}
