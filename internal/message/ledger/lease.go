package ledger

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// describeLease carries out call.Lease. A delivery that the answer excludes learns the reason from its own call.Renew.
func (s *Session) describeLease() (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	term := l.term.Load()
	a := Answer{Left: l.leaseLeft(term)}
	if a.Left == 0 {
		return Answer{}, ErrNotMaster
	}

	for number, r := range s.open {
		if r.term != term || r.Stage() == record.StageCancelled {
			a.Excluded = append(a.Excluded, number)
		}
	}
	if stop, isStopping := s.stop(); isStopping {
		a.StopMs = max(0, time.Until(stop.effectsUntil).Milliseconds())
	}
	return a, nil
}
