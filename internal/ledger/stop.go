package ledger

import "time"

const (
	stopPoll = 5 * time.Millisecond
	// endPatience is how long a planned stop waits for handlers once no effect runs. They have only to return.
	endPatience = time.Second
)

// Drain begins a planned stop. No further delivery or effect begins, and those in progress can end. After the limit,
// the deliveries of an embedded program are interrupted.
func (l *Ledger) Drain(limit time.Duration) {
	l.store.Lock()
	defer l.store.Unlock()
	l.stopping = true
	if len(l.held) == 0 {
		return
	}
	term := l.term.Load()
	time.AfterFunc(limit, func() {
		l.store.Lock()
		defer l.store.Unlock()
		for _, r := range l.held {
			if r.term == term {
				r.interrupt(ErrStopping)
			}
		}
	})
}

// AwaitEffects returns once no effect is in progress, and the handlers have had a moment to end. It also returns when
// the lease or the limit is over. Call it after Drain.
func (l *Ledger) AwaitEffects(limit time.Duration) {
	term, began := l.term.Load(), time.Now()
	for lastEffect := began; l.lease(term) > 0 && time.Since(began) < limit; time.Sleep(stopPoll) {
		deliveries, effects := l.inProgress()
		switch {
		case effects > 0:
			lastEffect = time.Now()
		case deliveries == 0, time.Since(lastEffect) > min(endPatience, limit/4):
			return
		}
	}
}

func (l *Ledger) inProgress() (deliveries, effects int) {
	l.store.Lock()
	defer l.store.Unlock()
	for _, r := range l.held {
		effects += len(r.running)
	}
	return len(l.held) + int(l.committing.Load()), effects
}

// WatchEffects returns a function that reports whether an effect that is in progress now has still not completed.
func (l *Ledger) WatchEffects() (unfinished func() bool) {
	type watched struct {
		r *reservation
		n effectName
	}
	var all []watched
	l.store.Lock()
	defer l.store.Unlock()
	for _, r := range l.held {
		for _, e := range r.running {
			all = append(all, watched{r, effectName{e.Name, e.ID}})
		}
	}
	return func() bool {
		l.store.Lock()
		defer l.store.Unlock()
		for _, w := range all {
			if w.r.State == StateDone {
				continue
			}
			if i := w.r.effect(w.n); i >= 0 && !w.r.Effects[i].isSettled() {
				return true
			}
		}
		return false
	}
}
