package profiler

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

// rerun lets a handler run again within one delivery, as Watermill's Retry makes it do. Such middleware returns only
// the last error. If the second call of a completed effect failed as usual, that would hide a permanent error of the
// first run, and the message would never end. So the second call returns the outcome of the first.
//
// A handler that uses one id for two effects by mistake looks the same. After a second call, therefore, no new effect
// begins, and the delivery cannot succeed. The next delivery goes on from there.
//
// The attempt's mutex guards the fields.
type rerun struct {
	// err wraps delivery.ErrRerun once there has been a second call.
	err error
	// eachErrs has the result of each call of Each that has returned, by its name.
	eachErrs map[string]error
}

// noteRerun records a second call. The caller holds a.mu.
func (a *attempt) noteRerun(name string) {
	a.exchange.HasRerun.Store(true)
	if a.rerun.err == nil {
		a.rerun.err = fmt.Errorf("this delivery has called %q twice; %w", name, delivery.ErrRerun)
	}
}

// checkRepetition returns an error if the earlier calls of this delivery forbid the effect. The caller holds a.mu.
func (a *attempt) checkRepetition(e *effect) error {
	isTaken := a.effects.isTaken(e.effectName)
	wasCalled := a.effects.wasCalled(e.effectName)
	hasOutcome := a.effects.hasOutcome(e.effectName)
	mayReplay := a.mayRerun() && hasOutcome && !e.nested

	switch {
	case isTaken && mayReplay:
		a.noteRerun(e.name)
	case isTaken:
		return fmt.Errorf("this delivery has called it with the id %q before; %w", e.id, delivery.ErrNeedsID)
	case !wasCalled && !e.nested:
		return a.rerun.err
	}
	return nil
}

// eachOnce returns the result of each, which carries out a call of Each. In a rerun it returns the first result.
func (a *attempt) eachOnce(name string, each func() error) error {
	if !a.mayRerun() {
		return each()
	}

	a.mu.Lock()
	err, wasCalled := a.rerun.eachErrs[name]
	if wasCalled {
		a.noteRerun(name)
	}
	a.mu.Unlock()
	if wasCalled {
		return err
	}

	err = each()

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rerun.eachErrs == nil {
		a.rerun.eachErrs = map[string]error{}
	}
	a.rerun.eachErrs[name] = err
	return err
}

// rerunError returns why a rerun keeps the delivery from succeeding, or nil.
func (a *attempt) rerunError() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rerun.err
}
