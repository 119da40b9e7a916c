package ledger

import "runtime"

// The stream of steps commits all the calls that have arrived together. This file does the same for the parallel
// messages and effects of an embedded program, each of which calls its session from a goroutine of its own.

// batch is a set of calls that share a write, a wait for the commit, and a check of the lease.
type batch struct {
	calls []Pending
	// committed is closed when the calls have their final answers.
	committed chan struct{}
}

// commitInBatch is like [Session.Commit] for one call. The first call of a batch commits it for all.
func (s *Session) commitInBatch(p *Pending) (Answer, error) {
	s.batchMu.Lock()
	if s.batch == nil {
		s.batch = &batch{calls: make([]Pending, 0, s.lastBatchSize), committed: make(chan struct{})}
	}
	b := s.batch
	at := len(b.calls)
	b.calls = append(b.calls, *p)
	s.batchMu.Unlock()

	if at == 0 {
		s.closeBatch()
		s.Commit(b.calls)
		close(b.committed)
	}

	<-b.committed
	return b.calls[at].Answer, b.calls[at].Err
}

// closeBatch lets the goroutines that are ready join the open batch, and then admits no further call. It waits for no
// timer and no earlier commit, so an effect still needs only one round trip.
func (s *Session) closeBatch() {
	runtime.Gosched()

	s.batchMu.Lock()
	defer s.batchMu.Unlock()
	s.lastBatchSize = len(s.batch.calls)
	s.batch = nil
}
