package adminserver

import "github.com/interlok-ha/interlok-ha/internal/message/ledger"

// The calls of one read share a commit, and the goroutine that completes the commit answers them. That goroutine
// belongs to the cache, and must not block. So a worker goroutine takes over the cases that can block: a commit that
// fails or takes long, and an answer that needs more than a commit.

// handOverCalls begins the commit of the calls since the last read.
func (s *stepStream) handOverCalls() {
	if len(s.uncommitted.calls) > 0 {
		s.handOver(s.uncommitted)
		s.uncommitted = streamItem{}
	}
}

// handOver begins the commit of a batch of calls, and does not wait for it.
func (s *stepStream) handOver(batch streamItem) {
	if !s.admit(batch) {
		return
	}

	s.busy.Add(1)
	s.session.BeginCommit(batch.calls, func(isFinal bool) {
		defer s.busy.Done()
		if isFinal {
			s.answerBatch(batch)
		} else {
			s.startWorker(batch)
		}
	})
}

// admit adds a batch to the stream's counters, and reports whether its commit may begin. If too many commits are open,
// it queues the calls instead, and returns false.
func (s *stepStream) admit(batch streamItem) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.heldBytes += batch.size
	switch {
	case batch.waitsAlone:
	case s.committing < maxOpenCommits:
		s.committing++
	default:
		s.queued.calls = append(s.queued.calls, batch.calls...)
		s.queued.size += batch.size
		return false
	}
	return true
}

// startWorker starts a goroutine that waits for the commit of a batch, and answers it.
func (s *stepStream) startWorker(batch streamItem) {
	s.busy.Go(func() {
		s.session.Commit(batch.calls)
		s.answerBatch(batch)
	})
}

// answerBatch sends the final answers of a batch, and then begins the commit of any queued calls. It does not block.
func (s *stepStream) answerBatch(batch streamItem) {
	for i := range batch.calls {
		p := &batch.calls[i]
		s.answerCall(p.Tag, &p.Answer, p.Err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.heldBytes -= batch.size
	s.writeAnswersSoon()
	s.keepSpareList(batch.calls)

	switch {
	case batch.waitsAlone:
	case len(s.queued.calls) > 0:
		s.startWorker(s.queued)
		s.queued = streamItem{}
	default:
		s.committing--
	}
}

// A stream keeps up to maxSpareLists lists of calls for reuse, each with room for at most maxSpareCalls. New lists
// would account for a quarter of its allocations.
const (
	maxSpareLists = 8
	maxSpareCalls = 256
)

// spareList returns an empty list for calls, which may be nil.
func (s *stepStream) spareList() (list []ledger.Pending) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.spareLists) - 1; last >= 0 {
		list = s.spareLists[last]
		s.spareLists = s.spareLists[:last]
	}
	return list
}

// keepSpareList keeps a list of answered calls for reuse. The caller holds s.mu.
func (s *stepStream) keepSpareList(calls []ledger.Pending) {
	clear(calls)
	if cap(calls) <= maxSpareCalls && len(s.spareLists) < maxSpareLists {
		s.spareLists = append(s.spareLists, calls[:0])
	}
}
