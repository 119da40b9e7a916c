package flow

import "github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"

// lastTimeouts has the waits of [flowapi.Task.Timeouts] that the function has not passed yet, by the paths of their
// branches. Unchanged code replays such a timeout like any other outcome. But no step has acted on it, so changed code
// may also leave the wait out, replace it, or put steps before it.
type lastTimeouts map[string]*lastTimeout

// lastTimeout is a wait that has timed out, and that no step has followed.
type lastTimeout struct {
	slot     string
	wait     flowapi.Wait
	reopened bool // It is true once the program has withdrawn the timeout.
}

// takeLastTimeouts removes the last timeouts from the steps of a task, because the function need not reach them.
func takeLastTimeouts(task *flowapi.Task) lastTimeouts {
	all := lastTimeouts{}
	for slot, wait := range task.Timeouts {
		all[flowapi.PathOf(slot)] = &lastTimeout{slot: slot, wait: wait}
		delete(task.Steps, slot)
	}
	return all
}

// pass reports whether a call repeats a wait whose timeout still counts. If so, that timeout is final.
func (all lastTimeouts) pass(slot string, e *stepCall) bool {
	path := flowapi.PathOf(slot)
	stored := all[path]
	if stored == nil || stored.slot != slot || stored.reopened {
		return false
	}

	called := flowapi.Wait{Signals: e.signals, Ms: e.sleep.Milliseconds()}
	if called.Replaces(stored.wait) {
		return false
	}
	delete(all, path)
	return true
}

// reopenWaits withdraws the timeouts that unchanged code would have passed on its way to a new step, and returns their
// waits. A plain goroutine withdraws none, because it can overtake the function.
func (a *attempt) reopenWaits(slot string) (waits []string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	path := flowapi.PathOf(slot)
	for end := range len(path) + 1 { // The paths of the branches around a step are prefixes of its own path.
		if stored := a.timeouts[path[:end]]; stored != nil && currentGoroutine() == ofWorkflow {
			stored.reopened = true
			waits = append(waits, stored.slot)
		}
	}
	return waits
}
