package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Session is the connection of one process to the ledger. When it is closed, the messages that the process was
// delivering are released, so a dead worker blocks no message.
type Session struct {
	ledger   *Ledger
	warnedAt atomic.Int64 // when the store was last asked for a warning, in seconds since 1970; -1 after a warning

	// batchMu guards batch, which further parallel calls may still join. It may be nil.
	batchMu sync.Mutex
	batch   *batch
	// lastBatchSize is guarded by batchMu too. The next batch is likely to have as many calls.
	lastBatchSize int

	// The lock of the store guards the fields below.
	open    map[uint64]*reservation // by the number of the delivery
	resumes map[string]bool         // the workflows for which the process runs Resume
	// unrecordedWork contains the numbers of the calls of call.Work that have not ended.
	unrecordedWork map[uint64]bool
	// ownStop is nil unless [Session.Drain] was called.
	ownStop *plannedStop
	// isClosed keeps a delivery that has waited for the end of a pause from beginning without its program.
	isClosed bool
}

// warningCheckSeconds is how often a session looks for a warning, in seconds.
const warningCheckSeconds = 10

// manyEffects is the number of effects above which the end of one effect shares a write with the start of the next.
// Each write contains the whole record, so it is expensive then.
const manyEffects = 100

var errNoDelivery = errors.New("no delivery with this number is in progress")

// NewSession begins a session.
func (l *Ledger) NewSession() *Session {
	return &Session{
		ledger:         l,
		open:           map[uint64]*reservation{},
		resumes:        map[string]bool{},
		unrecordedWork: map[uint64]bool{},
	}
}

// Close ends the session, and leaves its messages in flight. Only Commit may be called afterwards.
func (s *Session) Close() {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	s.isClosed = true
	l.saveAll()
	for number, r := range s.open {
		switch {
		case l.reservations[r.Key] != r:
		case r.unsavedEffect != "":
			r.noteAttemptEnd(time.Now().UnixMilli(), "")
			_, _ = l.endWithoutRoom(r, l.save(r)) // Nobody is left to receive the answer.
			l.countAttempt(r, time.Since(r.BeganAt), record.TryInterrupted)
		default:
			l.endInterrupted(r)
		}
		s.release(number)
	}

	for workflow := range s.resumes {
		l.resumers[workflow]--
		if l.resumers[workflow] == 0 {
			delete(l.resumers, workflow)
		}
	}
	clear(s.resumes)

	l.unrecordedWork -= len(s.unrecordedWork)
	clear(s.unrecordedWork)
}

// release ends the reservation of the session's delivery with this number. The caller holds the store's lock.
func (s *Session) release(number uint64) {
	if r := s.open[number]; s.ledger.reservations[r.Key] == r {
		delete(s.ledger.reservations, r.Key)
	}
	delete(s.open, number)
}

// Call carries out a call, and waits for the commit if the answer needs one. Unlike Apply, it changes no call.
func (s *Session) Call(c call.Call) (Answer, error) {
	if end, isEnd := c.(*call.End); isEnd {
		c = new(*end)
	}

	a, err := s.Apply(c)
	if begin, isBegin := c.(*call.Begin); isBegin && errors.Is(err, ErrStopping) {
		return a, cmp.Or(s.ledger.commitRefusal(begin), err)
	}
	if err == nil && a.NeedsCommit() {
		if !a.WaitsAlone() && !a.mayStayUncommitted {
			return s.commitInBatch(&Pending{Answer: a})
		}
		one := []Pending{{Answer: a}}
		s.Commit(one)
		return one[0].Answer, one[0].Err
	}
	return a, err
}

// Post carries out a call whose answer nobody needs.
func (s *Session) Post(c call.Call) { _, _ = s.Apply(c) } // a later call of the delivery gets the error too

// Apply carries out a call, and waits for nothing. If the answer needs a commit, pass it to [Session.Commit].
//
// If the ledger records another outcome or error than a call.End reports, it changes that call accordingly.
func (s *Session) Apply(c call.Call) (a Answer, err error) {
	l := s.ledger
	switch c := c.(type) {
	case *call.Begin:
		if l.isPaused() {
			return Answer{deferred: new(*c)}, nil
		}
		if c.Attempts > 0 {
			l.searchInFlight() // The call may set a message aside, which has a limit.
		}
		a, err = s.begin(c)
		l.countIfDuplicate(c.Workflow, a.State)
		if err == nil && a.Warning == "" {
			a.Warning = s.warning()
		}
	case *call.BeginReport:
		a, err = s.beginReport(c)
		l.countIfDuplicate(c.Workflow, a.State)
		if err == nil && c.Once {
			a.Warning = s.warning()
		}
	case *call.End:
		if c.Outcome == call.Permanent {
			l.searchInFlight() // The call may set a message aside, which has a limit.
		}
		a, err = s.applyInDelivery(c)
	case *call.Lease:
		return s.describeLease()
	case *call.Reported:
		workflow := c.Workflow
		return Answer{list: func() Answer { return l.listReported(workflow) }}, nil
	case *call.Due:
		workflow := c.Workflow
		if err := s.registerResume(workflow); err != nil {
			return Answer{}, err
		}
		return Answer{list: func() Answer { return l.listDue(workflow) }}, nil
	case *call.Signal:
		return Answer{awaitsSignal: true}, nil
	case *call.Work:
		return Answer{Rehearse: l.rehearses.Load()}, s.beginWork(c.Number)
	case *call.WorkEnd:
		s.endWork(c.Number)
	case *call.Exhausted:
		a, err = l.noteExhausted(c)
	case *call.Seen:
		if l.Seen(c.ID) {
			a.State = AnswerCompleted
		}
	case *call.Commit:
		a, err = l.commitAll()
	default:
		a, err = s.applyInDelivery(c)
	}

	if err == nil && a.NeedsCommit() {
		l.beginWait(&a)
	}
	return a, err
}

// warning returns the store's warning for the program's log, at most once in a session. It asks the store at most every
// warningCheckSeconds.
func (s *Session) warning() (text string) {
	last := s.warnedAt.Load()
	now := time.Now().Unix()
	if last < 0 || now-last < warningCheckSeconds || !s.warnedAt.CompareAndSwap(last, now) {
		return ""
	}

	text = s.ledger.store.Warning()
	if text != "" {
		s.warnedAt.Store(-1)
	}
	return text
}

// applyInDelivery carries out a call of a delivery that is in progress.
func (s *Session) applyInDelivery(c call.Call) (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	number, hasDelivery := call.DeliveryOf(c)
	if !hasDelivery {
		return Answer{}, fmt.Errorf("the ledger does not carry out the operation %s", call.Operation(c))
	}

	r := s.open[number]
	if r == nil {
		if end, ok := c.(*call.PublishEnd); ok && end.Parcel != "" { // The producer has outlived its workflow.
			l.settleParcel(end.Parcel, ending{end.Outcome, end.Error})
			return Answer{}, nil
		}
		return Answer{}, errNoDelivery
	}

	if _, isEnd := c.(*call.End); isEnd {
		defer s.release(number)
	}
	if r.term != l.term.Load() {
		return Answer{}, ErrNotMaster
	}

	switch c := c.(type) {
	case *call.Label:
		if err := r.Trace.SetLabel(c.Label); err != nil {
			return Answer{Warning: err.Error()}, nil // A label must not fail its message.
		}
		l.saveSoon(r)
		return Answer{}, nil
	case *call.StepEnd:
		l.endTiming(r, stepKey{run: c.Run}, c.Outcome, c.Took)
	case *call.PublishEnd:
		l.endTiming(r, stepKey{run: c.Run}, c.Outcome, c.Took)
	case *call.EffectEnd:
		l.endTiming(r, stepKey{effect: effectName{c.Name, c.ID}}, c.Outcome, c.Took)
	case *call.End:
		defer l.countEnd(r, c.Took)
	}
	if r.report != nil {
		return s.applyInReport(r, c)
	}

	// The ends of effects and deliveries are recorded even if the lease has expired, because a master that has stalled
	// may still renew it.
	switch c := c.(type) {
	case *call.Renew:
		a, err := s.renew(r)
		if c.Commits && a.Left > 0 {
			if r.saveErr != nil { // The store may accept the record now.
				l.saveSoon(r)
			}
			a = Answer{term: r.term, unsaved: r}
		}
		return a, err
	case *call.Effect:
		return s.permitEffect(r, c)
	case *call.EffectEnd:
		return Answer{}, l.noteEffectEnd(r, c)
	case *call.Undo:
		return l.noteUndo(r, c), nil
	case *call.Results:
		return s.listResults(r)
	case *call.Each:
		if state, err := r.noteEach(c); state != "" || err != nil {
			return Answer{State: state}, err
		}
	case *call.Inner:
		return l.noteInner(r, c)
	case *call.Step:
		r.beginStep(c)
		r.beginTiming(stepKey{run: c.Run}, c.Name, c.Kind)
	case *call.StepEnd:
		r.endStep(c)
	case *call.End:
		a, err := s.end(r, c)
		a.hasLargeReply = len(c.Reply.Body) > smallBody
		return a, err
	default:
		return Answer{}, fmt.Errorf("the operation %s does not apply to a delivery", call.Operation(c))
	}

	l.saveSoon(r)
	return Answer{}, nil
}

// noteEffectEnd carries out call.EffectEnd.
func (l *Ledger) noteEffectEnd(r *reservation, c *call.EffectEnd) error {
	if !r.endEffect(c) {
		return nil
	}

	r.endPart(c)
	r.noteIncompleteEffect(c)
	if c.Outcome == call.Unstored {
		r.giveUpForResult(c.Error)
	}
	if c.Outcome != call.Failed && c.Outcome != call.Withdrawn {
		r.unsavedEffect = cmp.Or(r.unsavedEffect, c.Name)
	}

	// A success is usually followed at once by the next effect or by the message's end, which write the record too.
	if c.Outcome == call.Completed && l.promiseRoom(r) {
		l.saveSoon(r)
		return nil
	}
	return l.saveOrShare(r)
}

// renew returns for how long an attempt may go on, or why it may not.
func (s *Session) renew(r *reservation) (Answer, error) {
	left := s.ledger.leaseLeft(r.term)
	switch {
	case left == 0:
		return Answer{}, ErrNotMaster
	case r.Stage() == record.StageCancelled:
		return Answer{State: Cancelled}, nil
	}
	return Answer{Left: left}, nil
}

// permitEffect records the start of an effect, unless that must not run.
func (s *Session) permitEffect(r *reservation, c *call.Effect) (Answer, error) {
	l := s.ledger
	renewed, err := s.renew(r)
	if err != nil || renewed.State != "" {
		return renewed, err
	}

	// A planned stop still permits an inner effect, without which the outer one would fail and be repeated. The grace
	// period is not for parts, because there may be any number, and the next master goes on there.
	if s.isStopping() {
		mayFinish := s.isInGrace(r.grace) && !r.newEffect(c.Name, c.ID).IsPart
		if !mayFinish && !c.Nested {
			return Answer{}, l.stopRefusal()
		}
	}

	if !c.Nested && l.isContested(r.Key) {
		return Answer{}, errContested
	}

	if state := r.beginPart(c); state != "" {
		return Answer{State: state}, nil
	}
	timed := stepKey{effect: effectName{c.Name, c.ID}}
	r.beginTiming(timed, c.Name, record.Producer)

	if c.Encloses {
		l.saveSoon(r)
		return renewed, nil
	}

	// Each write contains the whole record, so parallel effects share one write just before their commit.
	if len(r.running) > 1 {
		l.saveSoon(r)
		return Answer{term: r.term, unsaved: r}, nil
	}

	if err := l.save(r); err != nil {
		r.endEffect(&call.EffectEnd{Name: c.Name, ID: c.ID, Outcome: call.Withdrawn})
		l.endTiming(r, timed, call.Withdrawn, 0)
		return Answer{}, err
	}
	return Answer{term: r.term}, nil
}
