package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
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

	// The lock of the store guards the fields below.
	open    map[uint64]*reservation // by Call.Delivery
	resumes map[string]bool         // the workflows for which the process runs Resume
	// unrecordedWork contains the numbers of the calls of OpWork that have not ended.
	unrecordedWork map[uint64]bool
	// ownStop is nil unless [Session.Drain] was called.
	ownStop *plannedStop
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

	l.saveAll()
	for number := range s.open {
		s.release(number)
	}

	for workflow := range s.resumes {
		l.resumers[workflow]--
		if l.resumers[workflow] == 0 {
			delete(l.resumers, workflow)
		}
	}
	clear(s.resumes)

	s.dropSources()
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

// Call carries out a call, and waits for the commit if the answer needs one.
func (s *Session) Call(c Call) (Answer, error) {
	a, err := s.Apply(&c)
	if err == nil && a.NeedsCommit() {
		if !a.WaitsAlone() && !a.mayStayUncommitted {
			return s.commitInBatch(&Pending{Call: c, Answer: a})
		}
		one := []Pending{{Call: c, Answer: a}}
		s.Commit(one)
		return one[0].Answer, one[0].Err
	}
	return a, err
}

// Post implements [Caller].
func (s *Session) Post(c Call) { _, _ = s.Apply(&c) } // a later call of the delivery gets the error too

// Apply carries out a call, and waits for nothing. If the answer needs a commit, pass it to [Session.Commit].
func (s *Session) Apply(c *Call) (a Answer, err error) {
	switch c.Op {
	case OpSource:
		return Answer{}, s.noteSource(c)
	case OpLease:
		return s.describeLease()
	case OpInvalid:
		s.ledger.noteInvalidID(c)
	case OpCircling:
		s.ledger.noteLap(c)
	case OpMistake:
		s.ledger.noteMistake(c)
	case OpRehearsal: // The instance reads this call on its way, and the ledger stores nothing.
	case OpReported:
		return Answer{awaitsList: true}, nil
	case OpFailedFiles:
		s.noteFailedFiles(c)
	case OpDue:
		err = s.registerResume(c.Workflow)
		return Answer{awaitsList: err == nil}, err
	case OpSignal:
		return Answer{awaitsSignal: true}, nil
	case OpWork, OpWorkEnd:
		return Answer{Rehearse: s.ledger.rehearses.Load()}, s.noteWork(c)
	case OpExhausted:
		a, err = s.ledger.noteExhausted(c)
	case OpSeen:
		if s.ledger.Seen(c.Message) {
			a.State = AnswerCompleted
		}
	case OpCommit:
		a, err = s.ledger.commitAll()
	case OpBegin:
		if c.IsReport() {
			a, err = s.beginReport(c)
		} else {
			s.findSetAside(c)
			a, err = s.begin(c)
		}
		if err == nil && a.Warning == "" && c.Mode != Again {
			a.Warning = s.warning()
		}
	default:
		s.findSetAside(c)
		a, err = s.applyInDelivery(c)
	}

	if err == nil && a.NeedsCommit() {
		s.ledger.beginWait(&a)
	}
	return a, err
}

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
	if len(all) == 1 && all[0].Answer.awaitsList {
		list := l.listDue
		if all[0].Call.Op == OpReported {
			list = l.listReported
		}
		all[0].Answer = list(all[0].Call.Workflow)
		return
	}

	for i := range all {
		if r := all[i].Answer.unsaved; r != nil {
			all[i].Err = l.ensureSaved(r)
		}
	}

	uncommitted, unreplicated := l.commitFor(all)

	storesBody := func(p Pending) bool { return len(p.Call.Reply.Body) > smallBody }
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
		l.endWait(&p.Answer, p.Err)

		if p.Err == nil {
			p.Answer.Left = left
			p.Answer.term = 0
			p.Answer.unsaved = nil
			p.Answer.publisher = nil
			continue
		}
		if p.Answer.Until != nil { // the delivery does not begin after all
			s.withdraw(p.Call.Delivery)
		}
		if p.Answer.publisher != nil {
			l.withdrawPublish(p.Answer.publisher, &p.Call)
		}
		p.Answer = Answer{}
	}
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

// withdraw ends the reservation of a delivery whose start could not be committed, if it still exists.
func (s *Session) withdraw(number uint64) {
	s.ledger.store.Lock()
	defer s.ledger.store.Unlock()
	if r := s.open[number]; r != nil {
		s.ledger.uncountStart(r)
		s.release(number)
	}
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

// begin reserves a message, or returns why its handler must not run.
func (s *Session) begin(c *Call) (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	term := l.term.Load()
	left := l.leaseLeft(term)
	switch {
	case left == 0:
		return Answer{}, ErrNotMaster
	case s.open[c.Delivery] != nil:
		return Answer{}, fmt.Errorf("the delivery %d is in progress already", c.Delivery)
	}

	// Declare for how long the workflow's messages are remembered before the lookup, because even a lookup can let a
	// record expire.
	whyNot := l.promiseToRemember(c.Workflow, c.Remember, 0)
	rec, err := l.find(c.Workflow, c.Message)
	if err != nil {
		return Answer{}, err
	}

	if l.Holds(rec.Key) {
		return Answer{State: Busy}, nil
	}

	var replaced *record.Record
	if delivery.Differ(c.Stamp, rec.Stamp) { // another message had this id
		if err := checkReplaceable(&rec); err != nil {
			return Answer{}, l.target.Aim(err)
		}
		replaced = new(rec)
		rec = record.Record{Key: rec.Key, ID: c.Message, Workflow: rec.Workflow}
	}

	l.loadFromArchive(&rec, c)
	if c.Mode != Resume && l.hasEndedUnseen(&rec, term) {
		rec = record.Record{Key: rec.Key, ID: c.Message, Workflow: rec.Workflow}
	}

	if a, refused := refusalAtBegin(&rec, c, term); refused {
		if rec.Stage() == record.StageCancelled && rec.Kind != record.Delivery { // An operator can retry only a delivery.
			rec.Kind = record.Delivery
			_ = l.store.Save(new(rec)) // the next delivery tries that again
		}
		return a, nil
	}

	if s.isStopping() {
		return s.refuseForStop(rec, c, term)
	}

	if a, err := s.limitCrashes(rec, c, term); a.State != "" {
		return a, err
	}

	rec.DropLooseEnd()
	r := reserve(rec, c, term)
	r.deposed = l.loadDeposedWork(&r.Record)
	r.MoveTo(record.StageActive, record.OnDelivery)
	r.Resumed = l.hasResumer(&r.Record)
	if rec.Stage() == record.StageNew && !r.commitsStart() {
		l.saveSoon(r)
	} else if err := l.save(r); err != nil {
		return Answer{}, err
	}

	l.endInheritedParcels(&r.Record)
	l.reservations[r.Key] = r
	s.open[c.Delivery] = r
	l.index.update(&r.Record, 0)

	a := Answer{Begun: r.HasEffects(), Results: r.results(), Left: left, WhyNotRemembered: whyNot}
	a.Rehearse = l.rehearses.Load()
	if c.Attempts > 0 {
		a.Attempt = r.Attempts
	}
	if replaced != nil {
		a.Warning = l.keepReplaced(*replaced)
	}
	a.Until = func() time.Time { return time.Now().Add(l.leaseLeft(term)) }

	// The attempt has to count even if it kills an embedded program.
	if (c.Mode == Resume && rec.Open) || r.commitsStart() {
		a.term = term
	}
	return a, nil
}

// refusalAtBegin returns the answer to OpBegin for a message whose handler must not run. If the answer says that the
// message has ended, the source may forget the message. So such an answer has the field term, and is sent only after a
// commit.
func refusalAtBegin(r *record.Record, c *Call, term uint64) (_ Answer, refused bool) {
	switch {
	case c.Mode == Resume && !r.IsDue(): // another worker may have tried it since it was listed
		return Answer{State: Gone}, true
	case belongsToOtherRequest(r, c):
		// Begun says that the request is unfinished and has begun an effect. Checking the stage is enough, because
		// belongsToOtherRequest is false for an unfinished request without effects.
		return Answer{State: Differs, Begun: r.Stage().IsPending()}, true
	case r.Stage() == record.StageDone:
		return Answer{State: AnswerCompleted, Reply: r.Reply, term: term}, true
	case r.Stage() == record.StageCancelled:
		return Answer{State: Cancelled, term: term}, true
	case r.Stage().IsClosed():
		a := Answer{State: AnswerPermanent, Error: r.Error, Reply: r.Reply, SetAside: r.IsSetAside(), term: term}
		return a, true
	}
	return Answer{}, false
}

// applyInDelivery carries out a call of a delivery that is in progress.
func (s *Session) applyInDelivery(c *Call) (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()

	r := s.open[c.Delivery]
	if r == nil && c.Op == OpPublishEnd && c.Parcel != "" { // The producer has outlived its workflow.
		l.settleParcel(c.Parcel, c)
		return Answer{}, nil
	}
	if r == nil {
		return Answer{}, errNoDelivery
	}

	if c.Op == OpEnd {
		defer s.release(c.Delivery)
	}
	if r.term != l.term.Load() {
		return Answer{}, ErrNotMaster
	}
	if r.report != nil {
		return s.applyInReport(r, c)
	}

	// The ends of effects and deliveries are recorded even if the lease has expired, because a master that has stalled
	// may still renew it.
	switch c.Op {
	case OpEffect, OpRenew:
		return s.permit(r, c)
	case OpResults:
		return s.listResults(r)
	case OpEach:
		if state := r.noteEach(c); state != "" {
			return Answer{State: state}, nil
		}
	case OpInner:
		return l.noteInner(r, c)
	case OpEffectEnd:
		if codec.IsUndoEntry(c.Effect, c.EffectID) {
			return Answer{}, l.endUndo(r, c)
		}
		if !r.endEffect(c) {
			return Answer{}, nil
		}
		r.endPart(c)
		r.noteIncompleteEffect(c)
		if c.Mode == Unknown {
			r.giveUpForResult(c.Error)
		}
		if len(r.running) == 0 && r.Entries() <= manyEffects { // parallel effects share a write
			return Answer{}, l.save(r) // the write is committed with whatever follows it
		}
	case OpStep:
		r.beginStep(c)
	case OpStepEnd:
		r.endStep(c)
	case OpEnd:
		return s.end(r, c)
	default:
		return Answer{}, fmt.Errorf("the operation %.64q is unknown", c.Op)
	}

	l.saveSoon(r)
	return Answer{}, nil
}

// permit lets a delivery go on, and for OpEffect records the start of that effect.
func (s *Session) permit(r *reservation, c *Call) (Answer, error) {
	l := s.ledger
	left := l.leaseLeft(r.term)
	switch {
	case left == 0:
		return Answer{}, ErrNotMaster
	case r.Stage() == record.StageCancelled:
		return Answer{State: Cancelled}, nil
	case c.Op == OpRenew:
		return Answer{Left: left}, nil
	case codec.IsUndoEntry(c.Effect, c.EffectID):
		return l.permitUndo(r, c.EffectID)
	}

	// A planned stop still permits an inner effect, without which the outer one would fail and be repeated. The grace
	// period is not for parts, because there may be any number, and the next master goes on there.
	if s.isStopping() {
		checkpoint, _ := r.asPart(c.Effect, c.EffectID)
		mayFinish := s.isInGrace(r.grace) && checkpoint == nil
		if !mayFinish && c.Mode != Nested {
			return Answer{}, ErrStopping
		}
	}

	if state := r.beginPart(c); state != "" {
		return Answer{State: state}, nil
	}

	// Each write contains the whole record, so parallel effects share one write just before their commit.
	if len(r.running) > 1 {
		l.saveSoon(r)
		return Answer{term: r.term, unsaved: r}, nil
	}

	if err := l.save(r); err != nil {
		r.endEffect(&Call{Effect: c.Effect, EffectID: c.EffectID, Mode: Withdrawn})
		return Answer{}, err
	}
	return Answer{term: r.term}, nil
}

// end carries out OpEnd. It sets the stage in which the delivery leaves its message, saves the record, and updates the
// lists from which the operator gets advice.
func (s *Session) end(r *reservation, c *Call) (Answer, error) {
	l := s.ledger

	a := Answer{term: r.term, refusal: cmp.Or(r.failIfUndoIgnored(c), r.failIfPartsRemain(c, l.target))}
	l.noteIfEndsUnseen(r, c)
	missing, lacksInner := l.missingInner(r, c)

	r.MarkAttempt(record.AttemptEnded)
	r.Crashes = 0
	r.Resumed = l.hasResumer(&r.Record)
	r.dropRunningSteps()
	r.flagUnknown(c)

	switch {
	case r.Stage() == record.StageGivenUp: // The result of an effect could not be stored.
		c.Error = r.Error
		a = Answer{State: AnswerPermanent, Error: c.Error, SetAside: true, term: r.term}
	case c.Mode == Completed && !lacksInner:
		r.Complete()
		r.Reply = storableReply(c.Reply)
		r.OverruledCancel = r.cancelledAt
	case r.Stage() == record.StageCancelled:
		a.State = Cancelled
		a.refusal = nil
	case lacksInner:
		r.keepForInner(missing, c, &a)
	case c.Mode == Permanent:
		r.Reply = storableReply(c.Reply)
		a.SetAside = l.keepForRetry(r, c)
		if !a.SetAside {
			r.MoveTo(record.StageFinal, record.OnPermanentError)
		}
	case r.Owed != "": // the message stays in flight for its undo
	case l.countFailure(r, c):
		c.Error = fmt.Sprintf("given up after failure %d: %s", r.Failures, c.Error)
		a = Answer{State: AnswerPermanent, Error: c.Error, SetAside: true, term: r.term}
	case !r.HasBegunWork() && !r.IsRetried(): // a record in flight is never evicted, and this one has nothing to lose
		r.MoveTo(record.StageFailed, record.OnBareError)
		a.term = 0 // the answer needs no commit
	}

	if r.Stage() != record.StageDone {
		r.Failure = codec.FailureOf(cmp.Or(record.Cut(c.Error, MaxError), "failed, without a reason given"))
		r.setFailedStep()
		r.noteAttemptFailed()
		r.Conflict = r.IsSettledConflict()
	}

	if r.leavesNoRecord() {
		l.store.Remove(r.Key) // If the handler was slow, the request has already been stored as in flight.
		return a, nil
	}

	r.concludeInner(c)
	r.Silent = r.IsSilent()

	l.promiseAtEnd(r)
	l.endInheritedParcels(&r.Record)
	r.Loose = r.looseAtEnd(c)

	if err := l.save(r); err != nil {
		return Answer{}, err
	}

	l.index.update(&r.Record, 0)
	l.makeRoom(s, &r.Record)
	return a, nil
}

// storableReply returns as much of a reply as can be stored.
func storableReply(r delivery.Reply) delivery.Reply {
	if len(r.Head) > delivery.MaxHead {
		return delivery.Reply{Cut: true}
	}
	if len(r.Head)+len(r.Body) > delivery.MaxReply {
		r.Body = nil
		r.Cut = true
	}
	return r
}
