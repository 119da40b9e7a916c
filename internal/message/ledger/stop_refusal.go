package ledger

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// A command receives the signal of a planned stop only after its effects have ended. Until then it keeps reading
// messages from its source, and the ledger refuses them. This file makes sure that those messages are not lost.

// BeforeSignal represents ErrBeforeSignal in the stream of steps, as the field State of a stream.Error.
const BeforeSignal = "before-signal"

// ErrBeforeSignal refuses a delivery or an effect during a planned stop, while the supervised command has not yet
// received the signal to stop. It wraps ErrStopping, and has the same text.
var ErrBeforeSignal = fmt.Errorf("%w", ErrStopping)

// IsBeforeSignal reports whether the error of a call is ErrBeforeSignal, also if it has come through the stream.
func IsBeforeSignal(err error) bool {
	if problem, ok := errors.AsType[*stream.Error](err); ok {
		return problem.State == BeforeSignal
	}
	return errors.Is(err, ErrBeforeSignal)
}

// maxSignalWait limits the wait of call.Signal, because a program treats a silent instance as dead.
const maxSignalWait = time.Second

// SignalIn records that the command will have received the signal of a planned stop after d.
func (l *Ledger) SignalIn(d time.Duration) {
	l.store.Lock()
	defer l.store.Unlock()
	l.commandSignalledBy = time.Now().Add(d)
}

// awaitSignal returns nil once the command has had its signal, or ErrBeforeSignal after maxSignalWait.
func (l *Ledger) awaitSignal() error {
	for began := time.Now(); time.Since(began) < maxSignalWait; time.Sleep(stopPoll) {
		l.store.Lock()
		pending := l.stopping && time.Now().Before(l.commandSignalledBy)
		l.isSignalAwaited = pending
		l.store.Unlock()
		if !pending || l.leaseLeft(l.term.Load()) == 0 {
			return nil
		}
	}
	return ErrBeforeSignal
}

// IsSignalAwaited reports whether a delivery that the planned stop has refused waits for the signal to stop.
func (l *Ledger) IsSignalAwaited() bool {
	l.store.Lock()
	defer l.store.Unlock()
	return l.isSignalAwaited
}

// StopSignal lets any number of refused deliveries share one wait for the program's signal to stop.
type StopSignal struct {
	// mu guards received, which is nil unless the signal is awaited.
	mu       sync.Mutex
	received chan struct{}
}

// Watch returns a channel that is closed once the program has received the signal to stop, or has lost its instance.
func (s *StopSignal) Watch(instance Caller) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.received == nil {
		s.received = make(chan struct{})
		go s.await(instance)
	}
	return s.received
}

// await polls the instance, and then closes the channel that Watch has returned.
func (s *StopSignal) await(instance Caller) {
	for err := ErrBeforeSignal; IsBeforeSignal(err); {
		_, err = instance.Call(&call.Signal{})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.received)
	s.received = nil
}

// stopRefusal returns the error with which a planned stop refuses a delivery or an effect now. The caller holds the
// store's lock.
func (l *Ledger) stopRefusal() error {
	if time.Now().Before(l.commandSignalledBy) {
		return ErrBeforeSignal
	}
	return ErrStopping
}

// refuseForStop refuses a call.Begin during a planned stop, and if necessary stores the message so that Resume can run
// it later. The refusal waits for the commit of that record if the program has not yet received the signal to stop, or
// if the grace period that the call has requested lasts. Otherwise a command has to exit within its timeout, so the
// refusal is immediate. Its instance outlives it, and the handover commits all such records together. For an embedded
// program, see commitRefusal.
func (s *Session) refuseForStop(rec record.Record, c *call.Begin, term uint64) (Answer, error) {
	l := s.ledger
	why := l.stopRefusal()
	waits := s.isInGrace(c.Grace) || IsBeforeSignal(why)

	if l.keepForResume(rec, c) && waits {
		return Answer{State: AnswerFailed, term: term, refusal: why}, nil
	}
	return Answer{}, why
}

// commitRefusal waits for the commit of a message that a planned stop has refused to an embedded program, if Resume has
// to find that message. The program may exit as soon as it has the refusal, and its instance ends with it. Concurrent
// refusals share a commit.
//
// A program that passes a long list one by one needs a commit for each message, and could not finish before the stop's
// timeout. So the waits end with the longest grace period, and the handover commits the remaining records together.
func (l *Ledger) commitRefusal(c *call.Begin) error {
	l.store.Lock()
	isResumed := c.IsRetriedByCaller() && l.resumers[c.Workflow] > 0
	hasTime := l.isInGrace(l.grace)
	l.store.Unlock()

	if !isResumed || !hasTime {
		return nil
	}
	return l.store.Commit()
}

// keepForResume saves a message that a planned stop has refused, if the program runs Resume for its workflow, and
// reports whether it did. The message is put in flight, so that the next master resumes it. If the room for messages in
// flight is full, it is saved as failed, and waits for its source or an operator.
func (l *Ledger) keepForResume(rec record.Record, c *call.Begin) (saved bool) {
	if !c.IsRetriedByCaller() || l.resumers[c.Workflow] == 0 || rec.Stage().IsInFlight() {
		return false
	}

	r := reserve(rec, c, 0)
	r.MarkAttempt(record.AttemptWithdrawn)
	r.Resumed = true
	r.Failure = codec.FailureOf(ErrStopping.Error())

	active := r.Record
	active.MoveTo(record.StageActive, record.OnRefusal)
	active.DropLooseEnd()
	if l.saveIdle(&active) == nil {
		return true
	}

	if rec.Loose.Refused { // An earlier refusal has left the same record.
		return false
	}

	r.MoveTo(record.StageFailed, record.OnRefusal)
	r.Loose = record.Loose{Refused: true}
	return l.save(r) == nil
}

// Refuse records that a planned stop has refused a message of an embedded program. The stop cancels that program's
// context, so the program never sends the call.Begin. Refuse carries out the call in its place, so that the message is
// stored for Resume like any other refused one.
func (l *Ledger) Refuse(begin *call.Begin) {
	l.store.Lock()
	needed := l.stopping && l.resumers[begin.Workflow] > 0
	l.store.Unlock()
	if needed {
		s := l.NewSession()
		defer s.Close()

		// The program gets the error of its context in any case.
		if a, err := s.begin(begin); a.refusal != nil {
			_ = l.store.Commit()
		} else if errors.Is(err, ErrStopping) {
			_ = l.commitRefusal(begin)
		}
	}
}
