package ledger

import "time"

// A planned stop first waits for the jobs of timers, while the service works on. A job may deliver messages until it is
// refused, so its session stops before the others.

// Drain is like [Ledger.Drain], but applies only to this session, and ends with the term. began is when the stop was
// requested.
func (s *Session) Drain(began time.Time, limit time.Duration) {
	s.ledger.store.Lock()
	defer s.ledger.store.Unlock()
	s.ownStop = &plannedStop{term: s.ledger.term.Load(), began: began, effectsUntil: began.Add(limit)}
}

// CallOffDrain undoes Drain, because the term goes on.
func (s *Session) CallOffDrain() {
	s.ledger.store.Lock()
	defer s.ledger.store.Unlock()
	s.ownStop = nil
}

// plannedStop has the times of a planned stop.
type plannedStop struct {
	// term is the term that the stop ends. A process outside the units may keep its session in a later one.
	term uint64
	// began is the start of the grace period.
	began time.Time
	// effectsUntil is the time until which the stop lets effects run.
	effectsUntil time.Time
}

// stop returns the planned stop that applies to the session, if there is one. The caller holds the store's lock.
func (s *Session) stop() (_ plannedStop, isStopping bool) {
	l := s.ledger
	if s.ownStop != nil && s.ownStop.term == l.term.Load() {
		return *s.ownStop, true
	}
	return plannedStop{term: l.term.Load(), began: l.stopBegan, effectsUntil: l.awaitWorkUntil}, l.stopping
}

// isStopping reports whether a planned stop applies to the session. The caller holds the store's lock.
func (s *Session) isStopping() bool {
	_, isStopping := s.stop()
	return isStopping
}

// isInGrace is like [Ledger.isInGrace], for the stop that applies to the session.
func (s *Session) isInGrace(grace time.Duration) bool {
	stop, isStopping := s.stop()
	return isStopping && time.Since(stop.began) < min(grace, s.ledger.grace)
}
