package ledger

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// An attempt is interrupted by the death of its program, or by the end of its master's term. The story of its message
// then gets the time of that end, and the profile counts the attempt once. After a program's death the master does both
// at once. After a term the next master counts, and stores the time with the next change of the message, because a
// write of its own would look like work to the other side of a split.

// SetTermEnds sets who knows the ends of earlier terms. It has to be called before the first session begins.
func (l *Ledger) SetTermEnds(ends codec.TermEnds) { l.termEnds = ends }

// endInterrupted stores and counts the end of an attempt whose program has died.
func (l *Ledger) endInterrupted(r *reservation) {
	r.current()
	if l.saveAttemptEnd(r, "") == nil { // Otherwise the next master finds the attempt open, and counts it.
		l.countAttempt(r, time.Since(r.BeganAt), record.TryInterrupted)
	}
}

// saveAttemptEnd stores the end of an attempt that its program has not reported. The message has made no progress, so
// it keeps its age, from which the status counts.
func (l *Ledger) saveAttemptEnd(r *reservation, why string) error {
	r.noteAttemptEnd(time.Now().UnixMilli(), why)
	r.Tidied = true
	r.KeepsAge = !r.unsaved && r.saveErr == nil
	err := l.save(r)

	r.Tidied = false
	r.KeepsAge = false
	return err
}

// EndInherited adds the end of an interrupted attempt to a record that the store has read. It counts the attempt
// unless an earlier master or an earlier call has. The caller holds the store's lock.
func (l *Ledger) EndInherited(r *record.Record) {
	m, isStored := r.Stored.(*codec.Envelope)
	isOpen := r.Open && r.Attempts > 0 && r.Stage() != record.StageDone
	if !isStored || !isOpen || l.Holds(r.Key) {
		return
	}

	story := codec.StoryOf(r)
	last := story.Last()
	if last.Ended != 0 {
		return
	}

	term := l.termEnds.Of(m)
	last.Ended = m.InterruptedAt(r.Age, term)
	if last.Ended == 0 {
		return
	}
	r.EncodedStory = codec.EncodeStory(&story)
	r.Trace.CutOff(last)

	isUncounted := term.IsLatest && r.Kind != record.Parcel && !l.countedInherited[r.Key]
	isMaster := l.leaseLeft(l.term.Load()) > 0
	if isMaster && isUncounted {
		l.countedInherited[r.Key] = true
		l.countInherited(r, last, m.ListedSteps())
	}
}

// countInherited counts an interrupted attempt, and the steps that it has cut off. steps has their kinds.
func (l *Ledger) countInherited(r *record.Record, a *record.Attempt, steps []record.Step) {
	for _, t := range r.Trace.Timings {
		if t.Attempt != a.Number || t.Outcome != "" {
			continue
		}

		kind := record.Producer
		if i := slices.IndexFunc(steps, func(s record.Step) bool { return s.Name == t.Name }); i >= 0 {
			kind = steps[i].Kind
		}
		l.counter.Count(meter.OfTry(meter.OfStep(r.Workflow, t.Name, kind), r.ID, t.Try()))
	}
	l.counter.Count(meter.OfTry(meter.OfWorkflow(r.Workflow), r.ID, a.Try(r.Trace.Timings, false)))
}

// CountInherited counts the interrupted attempt of the message with this key, which may never be delivered again.
func (l *Ledger) CountInherited(key string) {
	l.store.Lock()
	defer l.store.Unlock()
	l.store.Peek(key) // The store calls EndInherited.
}
