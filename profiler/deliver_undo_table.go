package profiler

import (
	"cmp"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// undoTable has the calls of Undo for a message, by this delivery or by an earlier one. The attempt's mutex guards it.
type undoTable struct {
	// states has the state of each undo.
	states map[effectName]undo
	// abandoned is the name of the last effect that was not run because an earlier delivery has begun to undo the
	// message.
	abandoned string
}

// undo is the state of an Undo that this delivery or an earlier one has called.
type undo struct {
	// marked says that the ledger has stored the decision to undo. called says that this delivery has called the undo,
	// and done that the undo has succeeded.
	marked, called, done bool
	// inherited says that an earlier delivery has stored the decision.
	inherited bool
	// err is why its last call in this delivery has failed.
	err error
}

// state returns the state of an undo, or the zero value if no delivery has called it.
func (t *undoTable) state(n effectName) undo { return t.states[n] }

// change calls change on the state of an undo. It creates that state if there is none.
func (t *undoTable) change(n effectName, change func(*undo)) {
	if t.states == nil {
		t.states = map[effectName]undo{}
	}

	u := t.states[n]
	change(&u)
	t.states[n] = u
}

// inherit declares that all undos in the table come from earlier deliveries. Those with a result in effects have
// succeeded, and their results do not count towards the message's limit.
func (t *undoTable) inherit(effects *effectTable) {
	for n := range t.states {
		t.states[n] = undo{marked: true, inherited: true, done: effects.outcome(n).Value != nil}
		effects.exempt(n)
	}
}

// hasMarked reports whether the ledger has stored the decision for any undo.
func (t *undoTable) hasMarked() bool {
	for _, u := range t.states {
		if u.marked {
			return true
		}
	}
	return false
}

// failure returns the name and the error of an undo whose last call has failed, or "" and nil. If several undos have
// failed, it returns the one whose name sorts last.
func (t *undoTable) failure() (name string, err error) {
	for n, u := range t.states {
		if u.err != nil && n.name >= name {
			name = n.name
			err = u.err
		}
	}
	return name, err
}

// awaitsCall reports whether the handler has yet to call an Undo of an earlier delivery.
func (t *undoTable) awaitsCall() bool {
	for _, u := range t.states {
		if !u.called {
			return true
		}
	}
	return false
}

// noteAbandoned records that an effect has not run, because the handler has yet to call such an Undo.
func (t *undoTable) noteAbandoned(effect string) { t.abandoned = effect }

// owed returns the name of an undo that keeps the message from ending, and the reason, or "" and nil. That is an undo
// which has not succeeded yet. If result, the handler's error, is nil, it is also an undo of an earlier delivery that
// the handler has not called again, because the message must not end as done then. Of several undos, the one with the
// greatest name is returned.
func (t *undoTable) owed(result error) (name string, why error) {
	for n, u := range t.states {
		isOwed := !u.done || (!u.called && result == nil)
		if isOwed && n.name >= name {
			name = n.name
			why = cmp.Or(u.err, t.whyNotCalled())
		}
	}

	if why == nil {
		return "", nil
	}
	name = cmp.Or(record.Cut(name, ledger.MaxName), "unnamed")
	return name, fmt.Errorf("%w: %q: %w", delivery.ErrUndoOwed, name, why)
}

// whyNotCalled returns the error for an owed undo that the handler has not reached.
func (t *undoTable) whyNotCalled() error {
	if t.abandoned == "" {
		return errNotCalled
	}
	return advisedCluster().Errorf("%w, and the effect %q cannot run before it, because that has no stored result; "+
		"let the handler call the undo also when that effect fails, or undo by hand and run %s",
		errNotCalled, t.abandoned, shell.Interlok("messages cancel ID"))
}
