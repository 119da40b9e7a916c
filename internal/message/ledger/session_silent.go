package ledger

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A program that has fallen silent may be dead, or only blocked. So its delivery is released like that of a dead
// program, but can go on as long as nothing else has happened to the message.

// recordVersion identifies the state in which a silent delivery has left its record. Every further attempt, and every
// command of an operator that affects what may run, changes one of the fields.
type recordVersion struct {
	stage          record.Stage
	attempts       uint32
	began          int64
	open, diverged bool
}

func versionOf(r *record.Record) recordVersion {
	return recordVersion{r.Stage(), r.Attempts, r.Began, r.Open, r.Diverged}
}

// Suspend releases the message of a delivery whose program is silent, and adds the reason to the message's history.
// Afterwards the caller may only close the session, or call revive. That function reserves the message for the delivery
// again, and returns false if the term has ended or the record has changed.
func (s *Session) Suspend(number uint64, why string) (revive func() bool) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	r := s.open[number]
	if r == nil || l.reservations[r.Key] != r {
		return func() bool { return false }
	}

	// The message has made no progress, so the write counts as housekeeping.
	r.noteAttemptEnd(time.Now().UnixMilli(), why)
	r.Tidied = true
	_ = l.save(r) // If the record is missing, the delivery cannot be revived.
	r.Tidied = false

	l.countAttempt(r, notTimed)
	delete(l.reservations, r.Key)

	left := versionOf(new(l.store.Peek(r.Key)))
	return func() bool { return l.revive(r, left) }
}

// revive lets a suspended delivery go on if its record is still as the delivery has left it. It locks the store.
func (l *Ledger) revive(r *reservation, left recordVersion) bool {
	l.store.Lock()
	defer l.store.Unlock()
	if r.term != l.term.Load() || l.Holds(r.Key) {
		return false
	}

	stored := l.store.Load(r.Key)
	isInterrupted := stored.Stage() == record.StageActive && stored.Open
	if !isInterrupted || versionOf(&stored) != left {
		return false
	}

	r.Stored = stored.Stored
	r.noteAttemptEnd(0, "")
	l.reservations[r.Key] = r
	l.saveSoon(r)
	l.index.update(&r.Record, 0)
	return true
}
