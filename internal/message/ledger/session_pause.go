package ledger

import (
	"context"
	"fmt"
	"time"
)

// While the work of another master is on its way, the record of a message may be stale, and an attempt would repeat
// that master's effects. So a delivery begins only after that pause. See PROTOCOL.md §10.4.

const (
	pauseWait = 5 * time.Second      // A delivery waits this long for the end of a pause, as it does for a commit.
	pausePoll = 5 * time.Millisecond // It checks for that end this often.
)

var errPaused = fmt.Errorf("the work that another master has done during a split has not arrived within %v: %w",
	pauseWait, context.DeadlineExceeded)

// isPaused reports whether no attempt may begin, because the store waits for the work of another master.
func (l *Ledger) isPaused() bool {
	store, ok := l.store.(Contested)
	return ok && store.IsPaused()
}

// beginAfterPause waits for the end of a pause, and then carries out the call that p has deferred.
func (s *Session) beginAfterPause(p *Pending) {
	begin := p.Answer.deferred
	p.Answer = Answer{}

	for deadline := time.Now().Add(pauseWait); s.ledger.isPaused(); time.Sleep(pausePoll) {
		if time.Now().After(deadline) {
			p.Err = errPaused
			return
		}
	}

	p.Answer, p.Err = s.Call(begin)
	if p.Err == nil && p.Answer.State == "" {
		p.Begun = begin
	}
}
