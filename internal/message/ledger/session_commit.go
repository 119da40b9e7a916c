package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// This file makes the answers that rely on a write wait for its commit.

// Commit waits until the records on which the answers rely are committed, and then makes each answer final, or replaces
// it by an error. All answers share one wait and one check of the lease. See [Answer.WaitsAlone] for the answers that
// wait for something else.
func (s *Session) Commit(all []Pending) {
	l := s.ledger
	if len(all) == 1 && all[0].Answer.awaitsSignal {
		all[0].Answer = Answer{}
		all[0].Err = l.awaitSignal()
		return
	}
	if len(all) == 1 && all[0].Answer.list != nil {
		all[0].Answer = all[0].Answer.list()
		return
	}
	if len(all) == 1 && all[0].Answer.deferred != nil {
		s.beginAfterPause(&all[0])
		return
	}

	for i := range all {
		if r := all[i].Answer.unsaved; r != nil {
			all[i].Err = l.ensureSaved(r)
		}
	}

	uncommitted, unreplicated := l.commitFor(all)

	storesBody := func(p Pending) bool { return p.Answer.hasLargeReply }
	if uncommitted == nil && slices.ContainsFunc(all, storesBody) {
		l.findBodies()
	}

	term := l.term.Load()
	left := l.leaseLeft(term)
	for i := range all {
		p := &all[i]
		p.Err = cmp.Or(p.Err, uncommitted, p.Answer.refusal)
		if p.Answer.needsSlave {
			p.Err = cmp.Or(p.Err, unreplicated)
		}
		if left == 0 || p.Answer.term != term { // another master may lack the records
			p.Err = ErrNotMaster
		}
		if p.Err == nil {
			l.makeFinal(&p.Answer, left)
			continue
		}

		l.endWait(&p.Answer, p.Err)
		p.Withdrawn = s.withdrawStart(&p.Answer, p.Err)
		p.Answer = Answer{}
	}
}

// Notifier is a [Store] that can report a commit without a goroutine that waits for it.
type Notifier interface {
	// AfterCommit calls the function then once, with true when all writes so far are committed. If the commit fails or
	// takes long, the argument is false, and the caller gets the outcome from Commit. The function may run in any
	// goroutine, and must neither block nor lock the store.
	AfterCommit(then func(isCommitted bool))
}

// BeginCommit is a Commit that does not wait. It serves the usual case, in which the answers need only a commit, and
// that commit succeeds soon. It calls the function then once, which must not block. If isFinal is false, the answers
// are unchanged, and the caller still has to pass them to Commit.
func (s *Session) BeginCommit(all []Pending, then func(isFinal bool)) {
	l := s.ledger
	store, notifies := l.store.(Notifier)
	if !notifies || !l.saveForPlainCommit(all) {
		then(false)
		return
	}

	store.AfterCommit(func(isCommitted bool) { then(isCommitted && l.makeAllFinal(all)) })
}

// saveForPlainCommit saves the records on which the answers rely. It returns false if that fails, or if an answer needs
// more than a commit.
func (l *Ledger) saveForPlainCommit(all []Pending) bool {
	for i := range all {
		a := &all[i].Answer
		needsMore := a.WaitsAlone() || a.needsSlave || a.hasLargeReply
		if needsMore || a.refusal != nil {
			return false
		}
		if a.unsaved != nil && l.ensureSaved(a.unsaved) != nil {
			return false
		}
	}
	return true
}

// makeAllFinal makes committed answers final, and returns true. If the term of any answer has ended, it changes
// nothing, and returns false.
func (l *Ledger) makeAllFinal(all []Pending) bool {
	term := l.term.Load()
	left := l.leaseLeft(term)
	for i := range all {
		if left == 0 || all[i].Answer.term != term {
			return false
		}
	}

	for i := range all {
		l.makeFinal(&all[i].Answer, left)
	}
	return true
}

// makeFinal ends the wait of an answer whose commit has succeeded. left is the rest of the lease.
func (l *Ledger) makeFinal(a *Answer, left time.Duration) {
	l.endWait(a, nil)
	a.Left = left
	a.term = 0
	a.unsaved = nil
	a.publisher = nil
}

// commitFor waits for the one commit that these answers share. unreplicated refuses only those that need a slave.
func (l *Ledger) commitFor(all []Pending) (uncommitted, unreplicated error) {
	if len(all) == 1 && all[0].Answer.mayStayUncommitted {
		l.store.TryCommit()
		return nil, nil
	}

	needsSlave := func(p Pending) bool { return p.Answer.needsSlave }
	if store, ok := l.store.(Replicated); ok && slices.ContainsFunc(all, needsSlave) {
		return store.CommitOnSlave()
	}
	return l.store.Commit(), nil
}

// withdrawStart takes back the start of a message or a producer whose answer is not valid after all, and returns the
// end that follows from that. It returns nil for any other answer.
func (s *Session) withdrawStart(a *Answer, why error) call.Call {
	switch {
	case a.Until != nil:
		s.withdraw(a.delivery)
		return &call.End{Delivery: a.delivery, Outcome: call.Failed, Error: why.Error()}
	case a.publisher != nil:
		s.ledger.withdrawPublish(a.publisher, a.run, a.parcel)
		return &call.PublishEnd{Delivery: a.delivery, Run: a.run, Outcome: call.Failed, Error: why.Error()}
	}
	return nil
}

// withdraw ends the reservation of a delivery whose start could not be committed, if it still exists.
func (s *Session) withdraw(number uint64) {
	s.ledger.store.Lock()
	defer s.ledger.store.Unlock()
	if r := s.open[number]; r != nil {
		s.ledger.uncountStart(r)
		s.release(number)
	}
}
