package ledger

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file times the steps of an attempt. Their times go to the record's trace, and their ends to the profile.

// stepKey identifies a step in progress: an effect by its name and id, and any other step by call.Step.Run.
type stepKey struct {
	effect effectName
	run    string
}

// timedStep is a step or an effect in progress.
type timedStep struct {
	stepKey
	name, kind string
	began      time.Time
	// beginCall is its record.Timing.BeginCall. The trace lacks it if that was full.
	beginCall uint32
	// inStepsBefore is for how long other steps of the attempt had run when it began.
	inStepsBefore time.Duration
	counted       counted
}

// counted has the fields IsCounted and CountedTime of a [meter.Run].
type counted struct {
	isCounted bool
	took      time.Duration
}

// run describes the step for the profile.
func (s *timedStep) run(r *reservation, took time.Duration, hasFailed bool) meter.Run {
	run := meter.Run{Name: meter.OfStep(r.Workflow, s.name, s.kind), ID: r.ID, Took: took, HasFailed: hasFailed}
	run.IsCounted = s.counted.isCounted
	run.CountedTime = s.counted.took
	return run
}

// run describes the attempt for the profile.
func (r *reservation) run(took time.Duration, hasFailed bool) meter.Run {
	run := meter.Run{Name: meter.OfWorkflow(r.Workflow), ID: r.ID, Took: took, HasFailed: hasFailed}
	run.IsCounted = r.counted.isCounted
	run.CountedTime = r.counted.took
	run.SetRemainder(r.inStepsSoFar())
	return run
}

// inStepsSoFar is like r.inSteps, but includes the steps in progress.
func (r *reservation) inStepsSoFar() time.Duration {
	if len(r.timed) == 0 {
		return r.inSteps
	}
	oldest := &r.timed[0]
	return max(r.inSteps, oldest.inStepsBefore+time.Since(oldest.began))
}

// SetCounter sets who counts the runs and the duplicates. It has to be called before the first session begins.
func (l *Ledger) SetCounter(c meter.Counter) { l.counter = c }

// VisitRunning visits the attempts in progress, and their steps.
func (l *Ledger) VisitRunning(visit meter.Visitor) {
	l.store.Lock()
	defer l.store.Unlock()

	now := time.Now()
	for _, r := range l.reservations {
		visit(r.run(now.Sub(r.BeganAt), false))
		for _, s := range r.timed {
			visit(s.run(r, now.Sub(s.began), false))
		}
	}
}

// countIfDuplicate counts a message that does not begin because it has ended.
func (l *Ledger) countIfDuplicate(workflow string, answer AnswerState) {
	if answer == AnswerCompleted || answer == AnswerPermanent || answer == Cancelled {
		l.counter.Skip(meter.OfWorkflow(workflow))
	}
}

// countSkippedEffects counts the effects that an attempt which begins will skip.
func (l *Ledger) countSkippedEffects(r *reservation) {
	for i := range r.Effects {
		if e := &r.Effects[i]; e.State == record.EffectCompleted && !e.Nested {
			l.counter.Skip(meter.OfStep(r.Workflow, e.Name, record.Producer))
		}
	}
}

// countedTime returns the duration in a call as a counter takes it, where 0 means that it is unknown.
func countedTime(took time.Duration) time.Duration {
	if took < 0 {
		return 0
	}
	return max(took, time.Nanosecond)
}

// countEnd counts an attempt whose end the program has reported.
func (l *Ledger) countEnd(r *reservation, took time.Duration) {
	ending := record.TryFailed
	if r.Stage() == record.StageDone {
		ending = record.TrySucceeded
	}
	l.countAttempt(r, took, ending)
}

// countAttempt counts an attempt that ends. The steps that are still in progress count as interrupted.
func (l *Ledger) countAttempt(r *reservation, took time.Duration, ending record.Ending) {
	for i := range r.timed {
		s := &r.timed[i]
		step := s.run(r, countedTime(time.Since(s.began)), true)
		step.IsInterrupted = true
		l.counter.Count(step)
		s.counted = counted{true, step.Took}
	}

	attempt := r.run(countedTime(took), ending.HasFailed())
	attempt.IsInterrupted = ending == record.TryInterrupted
	l.counter.Count(attempt)
	r.counted = counted{true, attempt.Took}
}

// beginTiming notes the start of a step or an effect. If the trace is full, the step is added at its end.
func (r *reservation) beginTiming(key stepKey, name, kind string) {
	// Only the start of an effect is reported at once. Any other step counts as if it began when the last one ended.
	inStepsBefore := r.inSteps
	if key.effect.name != "" {
		inStepsBefore = r.inStepsSoFar()
	}

	r.timedCalls++
	now := time.Now()
	r.timed = append(r.timed, timedStep{key, name, kind, now, r.timedCalls, inStepsBefore, counted{}})

	if r.Trace.Timings == nil {
		r.Trace.Timings = make([]record.Timing, 0, 4)
	}
	if len(r.Trace.Timings) < record.MaxTimings {
		r.Trace.Timings = append(r.Trace.Timings, r.timed[len(r.timed)-1].timing(r))
	}
}

// timing returns the entry of a step in progress for the trace.
func (s *timedStep) timing(r *reservation) record.Timing {
	t := record.Timing{Name: s.name, ID: s.effect.id, Began: s.began.UnixMicro(), Attempt: r.Attempts}
	t.BeginCall = s.beginCall
	return t
}

// endTiming notes the end of a step or an effect, and counts it unless it is withdrawn.
func (l *Ledger) endTiming(r *reservation, key stepKey, outcome call.Outcome, took time.Duration) {
	at := slices.IndexFunc(r.timed, func(s timedStep) bool { return s.stepKey == key })
	if at < 0 {
		return
	}
	s := r.timed[at]
	r.timed = slices.Delete(r.timed, at, at+1)

	all := r.Trace.Timings
	i := len(all) - 1
	for i >= 0 && all[i].Attempt == r.Attempts && all[i].BeginCall > s.beginCall {
		i--
	}
	if i < 0 || all[i].Attempt != r.Attempts || all[i].BeginCall != s.beginCall {
		i++
		all = slices.Insert(all, i, s.timing(r))
	}

	if outcome == call.Withdrawn {
		r.Trace.Timings = slices.Delete(all, i, i+1)
		return
	}

	if outcome == call.Unstored { // The effect itself has succeeded.
		outcome = call.Completed
	}
	r.inSteps = max(r.inSteps, s.inStepsBefore+countedTime(took))
	l.counter.Count(s.run(r, countedTime(took), outcome != call.Completed))

	r.timedCalls++
	t := &all[i]
	t.EndCall = r.timedCalls
	t.Outcome = outcome
	if took >= 0 {
		t.Took = max(1, took.Microseconds())
	}

	// An effect begins only after the commit of its start, and its end is sent at once. The reports of any other step
	// may wait for a batch, so the earlier of the two estimates is nearer to the truth.
	byEnd := s.began.UnixMicro() + time.Since(s.began).Microseconds() - t.Took
	if key.effect.name != "" || byEnd < t.Began {
		t.Began = byEnd
	}
	keepOrder(all, r.Attempts)

	r.Trace.Timings = all
	r.Trace.Thin(s.name, r.Attempts)
}

// keepOrder corrects the starts of an attempt's steps for the delay of their reports. The ledger knows how long a step
// took, but not when it ran. So it moves each step back until it begins before the next one, and ends before the first
// one whose start was reported after its end.
func keepOrder(all []record.Timing, attempt uint32) {
	for i := len(all) - 2; i >= 0 && all[i].Attempt == attempt; i-- {
		t := &all[i]
		t.Began = min(t.Began, all[i+1].Began)

		for next := i + 1; next < len(all) && t.EndCall > 0; next++ {
			if all[next].BeginCall > t.EndCall {
				t.Began = min(t.Began, all[next].Began-t.Took)
				break
			}
		}
	}
}
