package ledger

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	stopPoll = 5 * time.Millisecond
	// handlerEndTimeout is how long a planned stop waits for handlers once no effect runs. All that is left for them is
	// to return.
	handlerEndTimeout = time.Second
)

// SetGrace sets for how long after the start of a planned stop ([Ledger.Drain]) a delivery may still begin effects. It
// applies only to the deliveries that have requested such time, with Begin.Grace.
func (l *Ledger) SetGrace(d time.Duration) {
	l.store.Lock()
	defer l.store.Unlock()
	l.grace = d
}

// isInGrace reports whether a planned stop has begun, and a delivery may nevertheless begin effects. grace is the time
// that the delivery has requested for that, and l.grace limits it.
func (l *Ledger) isInGrace(grace time.Duration) bool {
	return l.stopping && time.Since(l.stopBegan) < min(grace, l.grace)
}

// beginWork notes work that a planned stop waits for. It is refused during a stop, which otherwise might never end.
func (s *Session) beginWork(number uint64) error {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	if s.isStopping() {
		return ErrStopping
	}
	if !s.unrecordedWork[number] {
		s.unrecordedWork[number] = true
		l.unrecordedWork++
	}
	return nil
}

// endWork ends the work with this number, if it has begun.
func (s *Session) endWork(number uint64) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	if s.unrecordedWork[number] {
		delete(s.unrecordedWork, number)
		l.unrecordedWork--
	}
}

// Drain begins a planned stop. No further delivery begins, and only the deliveries that have requested a grace period
// begin further effects. After the time limit, the deliveries of an embedded program are interrupted.
func (l *Ledger) Drain(limit time.Duration) {
	l.store.Lock()
	defer l.store.Unlock()

	if !l.stopping {
		l.stopping = true
		l.stopBegan = time.Now()
		l.awaitWorkUntil = time.Now().Add(limit)
	}
	if len(l.reservations) == 0 {
		return
	}

	term := l.term.Load()
	time.AfterFunc(limit, func() {
		l.store.Lock()
		defer l.store.Unlock()
		for _, r := range l.reservations {
			if r.term == term && r.report == nil {
				r.interrupt(ErrStopping)
			}
		}
	})
}

// AwaitEffects returns once no effect is in progress, and the handlers have had a moment to end. It also returns when
// the lease or the limit is over. Call it after Drain.
func (l *Ledger) AwaitEffects(limit time.Duration) {
	term := l.term.Load()
	began := time.Now()
	for lastEffect := began; l.leaseLeft(term) > 0 && time.Since(began) < limit; time.Sleep(stopPoll) {
		deliveries, effects := l.inProgress()
		switch {
		case effects > 0:
			lastEffect = time.Now()
		case deliveries == 0, time.Since(lastEffect) > min(handlerEndTimeout, limit/4):
			return
		}
	}
}

// inProgress counts what a planned stop waits for. deliveries includes the answers that wait for a commit. effects
// includes the deliveries that may still begin one, and the work of call.Work.
func (l *Ledger) inProgress() (deliveries, effects int) {
	l.store.Lock()
	defer l.store.Unlock()

	for _, r := range l.reservations {
		if r.report != nil { // A reported message goes on until its program has had the signal.
			continue
		}

		deliveries++
		effects += len(r.running)
		if l.isInGrace(r.grace) {
			effects++ // the delivery may begin its next effect
		}
	}
	if time.Now().Before(l.awaitWorkUntil) {
		effects += l.unrecordedWork
	}
	return deliveries + int(l.committing.Load()), effects
}

// WatchEffects notes the effects that are in progress now. The function that it returns reports whether any of them is
// still unfinished.
func (l *Ledger) WatchEffects() (unfinished func() bool) {
	type watched struct {
		r *reservation
		n effectName
	}
	var all []watched

	l.store.Lock()
	defer l.store.Unlock()
	for _, r := range l.reservations {
		for _, e := range r.running {
			all = append(all, watched{r, effectName{e.Name, e.ID}})
		}
	}

	return func() bool {
		l.store.Lock()
		defer l.store.Unlock()
		for _, w := range all {
			if w.r.Stage() == record.StageDone {
				continue
			}
			if i := w.r.effectIndex(w.n); i >= 0 && !w.r.Effects[i].IsSettled() {
				return true
			}
		}
		return false
	}
}
