package ledger

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file begins and ends the attempts of reported messages. Such a message is stored under its id, whatever its
// workflow is, so the workflows that use an id share one record.

var (
	errIDOfRun   = errors.New("the id belongs to a run of a durable workflow; give the message another id")
	errBadReport = fmt.Errorf("an id and a name need between 1 and %d bytes", call.MaxReported)
)

const (
	// maxCalls is the number of listed calls at which a further producer is refused.
	maxCalls = record.MaxListed - record.MaxEndedCalls
	// maxReportedError is how many bytes of an error's text are stored.
	maxReportedError = 8 << 10
)

// Replicated is a [Store] that has copies on other machines.
type Replicated interface {
	// CommitOnSlave is like Commit, and returns its error as uncommitted. It returns unreplicated if the writes are
	// committed only because a master without a quorum may work alone.
	CommitOnSlave() (uncommitted, unreplicated error)
}

// Limited is a [Store] that can tell in advance whether a record fits.
type Limited interface {
	// HasRoom reports whether Save is sure to accept a record in flight whose payload has this size, once the given
	// number of other new records is saved. The ledger holds the store's lock.
	HasRoom(key string, size, others int) bool
}

// reporting is the part of a reservation that only a reported message has.
type reporting struct {
	record.Report
	// past has the calls of producers that have ended, and those that earlier attempts have left.
	past    []record.Step
	running []run
	// sent has the last parcels of the calls in past.
	sent []parcel
	// repeated names the producers that were repeated by the calls in past.
	repeated []string
	// doubtOf is the other workflow that has left a publish in doubt before this attempt.
	doubtOf string

	// isInherited says that the message was in flight, and that nobody was processing it.
	isInherited bool
	// wasRefused says that the last producer was not permitted to run.
	wasRefused bool
	// isUndeclared says that the workflow must not publish. mustFail says that a producer was refused for that reason,
	// so that the message is not done even if the program ignores the refusal.
	isUndeclared, mustFail bool
	// isUnwritten says that the store has no record of the message yet.
	isUnwritten bool
}

// SetStopCheck sets the function that reports whether the instance is stopping its workload. A reported message that
// fails meanwhile stays in flight. It has to be called before the first session begins.
func (l *Ledger) SetStopCheck(isStopping func() bool) { l.stopsWorkload = isStopping }

// beginReport reserves a reported message, or returns why its workflow must not run.
func (s *Session) beginReport(c *call.BeginReport) (Answer, error) {
	l := s.ledger
	l.store.Lock()
	defer l.store.Unlock()
	l.savePromised()

	term := l.term.Load()
	a := Answer{Left: l.leaseLeft(term), isReport: true, delivery: c.Delivery}
	own := s.open[c.Delivery]
	switch {
	case a.Left == 0:
		return Answer{}, ErrNotMaster
	case !isValidName(c.Message) || !isValidName(c.Workflow):
		return Answer{}, errBadReport
	case own != nil && (own.report == nil || own.Key != c.Message):
		return Answer{}, fmt.Errorf("the delivery %d is in progress already", c.Delivery)
	}

	held := l.reservations[c.Message]
	replaces := held != nil && held == own && !c.Once
	switch {
	case replaces && held.Stage() == record.StageCancelled:
		return Answer{State: Cancelled}, nil
	case !replaces && l.isTaken(c), c.Once && l.owesUndo(c.Workflow, c.Message):
		return Answer{State: Busy}, nil
	}

	if c.Once {
		a.WhyNotRemembered = l.promiseToRemember(c.Workflow, c.Remember, 0)
		if l.hasCompleted(c) {
			return Answer{State: AnswerCompleted, term: term, isReport: true}, nil
		}
	}

	last, isNew, err := l.claimID(c)
	if err != nil {
		return Answer{}, err
	}

	r := reserveReport(&last, c, term)
	l.noteDeclaration(r, own, c)
	if replaces {
		r.report.isInherited = held.report.isInherited
		r.remember = held.remember
	}
	if err := l.saveStart(r, isNew); err != nil {
		return Answer{}, err
	}
	if last.Stage() != record.StageNew { // The attempt continues that record, which now needs no operator.
		l.index.remove(last.Key)
	}
	if replaces {
		l.countAsWritten(held)
		l.countAttempt(held, time.Since(held.BeganAt), record.TryInterrupted)
	}

	l.reservations[r.Key] = r
	s.open[c.Delivery] = r
	if r.Attempts > 1 { // The answer to a first attempt needs no JSON.
		a.Attempt = r.Attempts
	}
	a.Until = func() time.Time { return time.Now().Add(l.leaseLeft(term)) }

	// The attempt should count even if it kills an embedded program. But only a producer needs a commit to run.
	if r.report.isInherited && c.Interrupt != nil {
		a.term = term
		a.mayStayUncommitted = true
	}
	return a, nil
}

func isValidName(name string) bool { return name != "" && len(name) <= call.MaxReported }

// isTaken reports whether a reported workflow is processing the id of a call, or a delivery of the same workflow.
func (l *Ledger) isTaken(c *call.BeginReport) bool {
	if held := l.reservations[c.Message]; held != nil && (held.report != nil || held.Workflow == c.Workflow) {
		return true
	}
	return len(l.reservations) > 0 && l.Holds(codec.SecondKey(c.Workflow, c.Message))
}

// hasCompleted reports whether the workflow of a call has completed its message, by the store or by the archive.
func (l *Ledger) hasCompleted(c *call.BeginReport) bool {
	r, err := l.find(c.Workflow, c.Message)
	if codec.IsLikeSecondKey(c.Workflow, c.Message) && r.Stage() == record.StageNew {
		r = l.load(c.Message) // Unlike a delivery, it has its id as its key.
		if r.Stage() != record.StageNew {
			return r.Kind != record.Delivery && r.IsDoneBy(c.Workflow) && !delivery.Differ(c.Stamp, r.Stamp)
		}
	}
	if err != nil || delivery.Differ(c.Stamp, r.Stamp) {
		return false
	}

	l.loadFromArchive(&r, &call.Begin{Workflow: c.Workflow, Message: c.Message, Stamp: c.Stamp})
	return r.Stage() == record.StageDone
}

// claimID returns the record that the attempt of a call continues. isNew says that the store has nothing under the
// id. The record of another workflow's delivery moves to its [codec.SecondKey].
func (l *Ledger) claimID(c *call.BeginReport) (last record.Record, isNew bool, _ error) {
	last = l.load(c.Message)
	switch {
	case last.Stage() == record.StageNew:
		return last, true, nil
	case last.Kind == record.Run, last.Kind == record.Note:
		return record.Record{}, false, errIDOfRun
	case isOwnEntry(&last):
		return record.Record{}, false, ErrIDOfEntry
	case last.Kind == record.Delivery && last.Workflow != c.Workflow:
		return record.Record{DoneBy: last.CompletedBy()}, false, l.moveToSecondKey(new(last))
	case last.Kind == record.Parcel:
		return record.Record{DoneBy: last.CompletedBy()}, false, nil
	case last.Kind == record.UsersEntry, delivery.Differ(c.Stamp, last.Stamp):
		return record.Record{}, false, nil
	}
	return last, false, nil
}

// moveToSecondKey frees the key of a delivery's record for a reported message of another workflow.
func (l *Ledger) moveToSecondKey(r *record.Record) error {
	key := r.Key
	second := codec.SecondKey(r.Workflow, key)
	if r.ID != key || new(l.load(second)).Stage() != record.StageNew {
		return errKeysTaken
	}

	held := l.reservations[key]
	if held != nil {
		r = held.current()
	}

	r.Key = second
	r.Tidied = r.Stage() == record.StageDone
	if err := l.store.Save(r); err != nil {
		r.Key = key
		return err
	}

	if held != nil {
		delete(l.reservations, key)
		l.reservations[second] = held
	}
	l.index.remove(key)
	l.Reindex(second)
	return nil
}

// reserveReport begins the attempt that follows the record last, and returns its reservation.
func reserveReport(last *record.Record, c *call.BeginReport, term uint64) *reservation {
	p := &reporting{repeated: last.AllRepeated(), isInherited: last.Stage().IsInFlight()}
	r := &reservation{report: p, term: term, onInterrupt: c.Interrupt}
	r.Record = record.Record{Kind: record.Reported, Key: c.Message, Workflow: c.Workflow, Step: c.Workflow}
	r.Report = &p.Report
	r.ID = codec.IDIn(r.Key, r.Workflow, "")
	r.Attempts = last.Attempts + 1
	r.Failure = last.Failure
	r.Stamp = cmp.Or(c.Stamp, last.Stamp)
	r.Diverged = last.Diverged
	r.BeganAt = time.Now()
	r.MarkAttempt(record.AttemptBegun)
	r.MoveTo(record.StageActive, record.OnDelivery)

	if c.Redelivers || (p.isInherited && last.Source != "") {
		r.Source = record.Repeats
	}
	if last.Stage() != record.StageNew {
		p.inherit(last, c.Workflow)
		r.Trace = last.Trace.Clone()
		r.story = new(codec.StoryOf(last))
		r.story.NoteCancel(last, r.BeganAt)
		r.Trace.CutOffAll(r.story)
		r.story.BeginAttempt(r.Attempts)
		r.storeStory()
	}

	doneBy := last.CompletedBy()
	r.DoneBy = record.WithoutName(doneBy, c.Workflow)
	p.Redone = p.Redone || len(r.DoneBy) < len(doneBy)
	if c.Once {
		p.Once = true
		r.remember = c.Remember
	}
	if len(c.Payload) > 0 {
		p.Payload = bytes.Clone(c.Payload)
	}
	return r
}

// inherit takes over what the earlier attempts of a message have left in its record, for an attempt of this workflow.
func (p *reporting) inherit(last *record.Record, workflow string) {
	if last.Report != nil {
		p.Report = *last.Report
		p.Steps = nil
		p.Once = p.Once && last.Workflow == workflow
	}
	for _, id := range p.Parcels {
		p.sent = append(p.sent, parcel{id: id})
	}

	p.past = record.TrimCalls(record.TrimCalls(last.Calls(), true), false)
	if other := cmp.Or(p.DoubtOf, last.Workflow); other != workflow && record.IsUnsettled(p.past) {
		p.doubtOf = other
	}
}

// saveStart saves the start of an attempt. That of a new message shares a write with what follows, if the store is sure
// to have room for it.
func (l *Ledger) saveStart(r *reservation, isNew bool) error {
	store, isLimited := l.store.(Limited)
	if isNew && isLimited {
		if store.HasRoom(r.Key, len(r.report.Payload), l.unwrittenReports) {
			r.report.isUnwritten = true
			l.unwrittenReports++
			l.saveSoon(r)
			return nil
		}
		l.saveAll() // The messages that have begun get their room first.
	}

	if err := l.save(r); !errors.Is(err, ErrUnreplicated) { // That error refuses only the producers.
		return err
	}
	return nil
}

// countAsWritten ends the room that saveStart has set aside for a message, if it has.
func (l *Ledger) countAsWritten(r *reservation) {
	if r.report != nil && r.report.isUnwritten {
		r.report.isUnwritten = false
		l.unwrittenReports--
	}
}

// applyInReport carries out a call of a reported message that is in progress. The caller holds the store's lock.
func (s *Session) applyInReport(r *reservation, c call.Call) (Answer, error) {
	l := s.ledger
	switch c := c.(type) {
	case *call.Renew:
		return s.renew(r)
	case *call.Publish:
		return s.publish(r, c)
	case *call.Step:
		r.beginRun(run{Step: record.Step{Name: record.Cut(c.Name, call.MaxReported), Kind: c.Kind, Run: c.Run}})
	case *call.StepEnd:
		l.endRuns(r, c.Run, ending{c.Outcome, c.Error})
	case *call.PublishEnd:
		l.endRuns(r, c.Run, ending{c.Outcome, c.Error})
	case *call.End:
		return l.endReport(r, c)
	default:
		return Answer{}, fmt.Errorf("the operation %s does not apply to a reported message", call.Operation(c))
	}

	l.saveSoon(r)
	return Answer{}, nil
}

// endReport carries out call.End for a reported message. The answer waits for the commit if the message may have been
// published, because its source may forget the message then.
func (l *Ledger) endReport(r *reservation, c *call.End) (a Answer, _ error) {
	p := r.report
	mayBePublished := len(p.past) > 0 || p.Redone || slices.ContainsFunc(p.running, run.isProducer)
	if p.isUnwritten && c.Took > 0 { // The program may have reported only the end.
		r.BeganAt = time.Now().Add(-c.Took)
	}

	switch {
	case c.Outcome != call.Completed:
		l.failReport(r, c)
	case p.mustFail:
		l.failReport(r, &call.End{Outcome: call.Failed, Error: undeclaredText})
		a.State = Undeclared
	default:
		l.completeReport(r)
	}
	if r.Stage() == record.StageCancelled {
		a.State = Cancelled
	}
	if !r.Stage().IsInFlight() {
		r.MarkAttempt(record.AttemptEnded)
	}

	err := l.save(r)
	if isSaved := err == nil || errors.Is(err, ErrUnreplicated); isSaved && p.Stranded {
		l.index.update(&r.Record, 0)
	}
	if !mayBePublished || c.Outcome == call.Interrupted {
		return a, nil // Without the write, the message is at worst processed again.
	}

	if err != nil {
		return Answer{}, err
	}

	a.term = r.term
	a.isReport = true
	return a, nil
}

// completeReport marks a message as done. Of its producers it keeps only those that another workflow has left in doubt,
// and that have not succeeded since.
func (l *Ledger) completeReport(r *reservation) {
	p := r.report
	r.current()
	for _, open := range p.running {
		l.endParcel(r.Key, open.parcel, parcelAbandoned)
	}

	var doubts []record.Step
	if p.doubtOf != "" && !slices.Contains(r.DoneBy, p.doubtOf) {
		doubts = slices.DeleteFunc(slices.Clone(p.past), func(s record.Step) bool {
			retry := record.Step{Name: s.Name, Kind: record.Producer, Outcome: record.Completed, Attempt: r.Attempts}
			return s.Attempt == r.Attempts || s.Outcome == record.Completed || slices.Contains(p.past, retry)
		})
	}
	l.endParcels(r.Key, p.Parcels, len(doubts) == 0)

	p.repeated = r.Repeated
	p.past = doubts
	p.running = nil
	p.sent = nil
	p.Redone = false
	p.Stranded = false
	r.Failure = record.Failure{}
	r.MoveTo(record.StageDone, record.OnSuccess)
	l.promiseAtEnd(r)
}

// failReport notes the error of an attempt, and takes the message out of flight. If the cluster has caused the failure,
// the message stays in flight, because no source may be left to deliver it again.
func (l *Ledger) failReport(r *reservation, end *call.End) {
	p := r.report
	r.current()
	r.Failure = failureOf(end.Error)
	r.noteAttemptFailed()

	isStopping := l.stopsWorkload != nil && l.stopsWorkload()
	wasResumeRefused := p.isInherited && p.wasRefused
	isInterrupted := end.Outcome == call.Interrupted || isStopping || wasResumeRefused
	if r.Stage() == record.StageActive {
		if isInterrupted {
			return
		}
		r.MoveTo(record.StageFailed, record.OnBareError)
		p.Stranded = (p.Stranded || p.isInherited) && r.Source == ""
	}

	if len(r.failures) > 0 { // A workflow often reports an error of its own in place of its step's.
		r.Step = r.failures[len(r.failures)-1].step
	}
	r.setFailedStep()

	p.running = slices.DeleteFunc(p.running, func(open run) bool { return !open.isProducer() })
	l.endParcels(r.Key, p.Parcels, false)
}

// failureOf returns the failure that a call reports.
func failureOf(text string) record.Failure {
	return codec.FailureOf(cmp.Or(record.Cut(text, maxReportedError), "failed, without a reason given"))
}

// commitAll carries out call.Commit.
func (l *Ledger) commitAll() (Answer, error) {
	l.store.Lock()
	defer l.store.Unlock()

	term := l.term.Load()
	if term%2 == 0 {
		return Answer{}, ErrNotMaster
	}
	l.saveAll()
	return Answer{term: term, isReport: true}, nil
}
