package profiler

import "sync/atomic"

// eachTable has the calls of Each in one attempt. The attempt's mutex guards it.
type eachTable struct {
	// names has the name of each call.
	names map[string]bool
	// err is why one of the calls keeps the message from being done.
	err error

	// The following flags need no lock.

	// begun says that one of the calls was valid, and has begun.
	begun atomic.Bool
	// postponed says that one of the calls has left its corrected items to the next delivery.
	postponed atomic.Bool
}

// has reports whether a call of Each has this name.
func (t *eachTable) has(name string) bool { return t.names[name] }

// add registers a call of Each, and reports whether it is the first with this name.
func (t *eachTable) add(name string) (isFirst bool) {
	if t.names == nil {
		t.names = map[string]bool{}
	}

	isFirst = !t.names[name]
	t.names[name] = true
	return isFirst
}

// noteError records the error of a call. The need for another delivery outranks a rejection.
func (t *eachTable) noteError(err error) {
	if t.err == nil || !IsPermanent(err) {
		t.err = err
	}
}

// failure returns why a call of Each keeps the message from being done, or nil.
func (t *eachTable) failure() error { return t.err }

func (t *eachTable) noteBegun() { t.begun.Store(true) }

func (t *eachTable) hasBegun() bool { return t.begun.Load() }

func (t *eachTable) notePostponed() { t.postponed.Store(true) }

func (t *eachTable) hasPostponed() bool { return t.postponed.Load() }
