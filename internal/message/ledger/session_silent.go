package ledger

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Suspend releases the message of a delivery whose program is silent, and adds the reason to the message's history.
// The program may be dead, or only blocked, so the delivery can be revived. It must make no call before that.
func (s *Session) Suspend(number uint64, why string) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	r := s.open[number]
	if r == nil || l.reservations[r.Key] != r {
		return
	}

	_ = l.saveAttemptEnd(r, why) // If the record is missing, the delivery cannot be revived.
	r.Began = l.store.Peek(r.Key).Began

	// The failure counts now, because the metrics must show a dead program. A revived delivery adds only its times.
	l.countAttempt(r, time.Since(r.BeganAt), record.TryFailed)
	delete(l.reservations, r.Key)
}

// CanRevive reports whether the term of a suspended delivery lasts, and its record is unchanged.
func (s *Session) CanRevive(number uint64) bool {
	s.ledger.store.Lock()
	defer s.ledger.store.Unlock()
	return s.ledger.isUnchanged(s.open[number])
}

// Revive reserves the message of a suspended delivery again, unless [Session.CanRevive] is false.
func (s *Session) Revive(number uint64) (isRevived bool) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	r := s.open[number]
	if !l.isUnchanged(r) {
		return false
	}

	r.Stored = l.store.Load(r.Key).Stored
	r.noteAttemptEnd(0, "")
	l.reservations[r.Key] = r
	l.saveSoon(r)
	l.index.update(&r.Record, 0)
	return true
}

// isUnchanged carries out CanRevive. The caller holds the store's lock.
func (l *Ledger) isUnchanged(r *reservation) bool {
	if r == nil || r.term != l.term.Load() || l.Holds(r.Key) {
		return false
	}

	stored := l.store.Peek(r.Key)
	isSameAttempt := stored.Attempts == r.Attempts && stored.Began == r.Began
	hasDiverged := stored.Diverged && !r.Diverged
	isStillOpen := stored.Open && stored.Stage() == record.StageActive
	return isSameAttempt && !hasDiverged && isStillOpen
}
