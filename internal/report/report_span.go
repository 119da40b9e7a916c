package report

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// Span is one run of a workflow or of a step. A fenced workflow is reported as a workflow and also as a producer inside
// it, so its Span is both.
type Span struct {
	Message *Message
	Err     error // Err says why the instance has not recorded the workflow.

	woven    bool  // woven is true if package weave has inserted the step.
	hasEnded bool  // hasEnded is true once End has been called.
	workflow Event // workflow has an empty ID unless the span keeps its message open.
	nested   bool  // nested is true if that workflow is reported only as a step.

	start          Event     // start has an empty ID unless the span is a step.
	own            *openStep // own is nil if the run belongs to one of Message.steps.
	outside        bool      // outside is true if the step began outside of any workflow.
	recorded       bool      // recorded is true if the instance may have received the start of the step.
	dropped        bool      // dropped is true if the queue had no room for that start.
	parcel         string    // parcel is the id of what the producer publishes, if that is not the message.
	permitTooShort bool      // permitTooShort is true if the fence has failed with ErrNoTime.
	counted        bool      // counted is true if trackedID.permits counts the span.
	permit         atomic.Pointer[Permit]
}

// openStep combines the runs of one step that overlap within one message, because the instance has only one open step
// of each name. The step ends with the last of these runs, and has completed only if all of them have.
type openStep struct {
	start       Event
	began       time.Time // began is when the first run began.
	runs        int
	recorded    bool   // recorded is true if the instance may have received a start.
	startQueued bool   // startQueued is true if a start was queued.
	failure     string // failure is the first error of a run.
}

// IsWorkflow reports whether the span has begun a workflow.
func (sp *Span) IsWorkflow() bool { return sp.workflow.ID != "" }

// IsProducer reports whether the span has begun a step that can be fenced.
func (sp *Span) IsProducer() bool { return sp.start.Kind == "producer" }

// Permit returns the permission of the step, or nil if it has none.
func (sp *Span) Permit() *Permit { return sp.permit.Load() }

// ErrEnded is stored in Span.Err if package profiler begins a step while no workflow has the step's message open.
var ErrEnded = errors.New("its message has ended")

// BeginStep reports the start of a step. If it is fenced, that is left to [Span.Fence]. The argument parcel is the id
// of what a producer publishes, if that is not the message itself.
func (sp *Span) BeginStep(e Event, fenced bool, parcel string) {
	trackMu.Lock()
	defer trackMu.Unlock()

	m := sp.Message
	sp.outside = !m.Open.Load()
	if sp.outside && !sp.woven {
		sp.Err = cmp.Or(m.err, ErrEnded)
		return
	}

	sp.start = e
	if sp.IsProducer() && len(parcel) <= MaxName && utf8.ValidString(parcel) {
		sp.parcel = parcel
		e.Stamp = parcel
	}

	// A step that package weave has inserted is reported for each run, so that each is counted and timed. Only the
	// overlapping runs of a producer are combined, because it must stay open until all have published.
	if sp.woven && !sp.IsProducer() {
		sp.own = &openStep{began: time.Now()}
	}

	sp.step().runs++
	if !fenced {
		sp.dropped = !m.Reporter.Add(e)
		sp.recorded = sp.woven || !sp.dropped
	}
}

// step returns the running step of the span, which it adds if necessary. The caller holds trackMu.
func (sp *Span) step() *openStep {
	if sp.own != nil {
		return sp.own
	}
	m := sp.Message
	i := slices.IndexFunc(m.steps, func(s openStep) bool { return s.start == sp.start })
	if i < 0 {
		i = len(m.steps)
		m.steps = append(m.steps, openStep{start: sp.start, began: time.Now()})
	}
	return &m.steps[i]
}

// Fence waits until the instance permits the producer to run. The caller has to end the span also after an error.
func (sp *Span) Fence(ctx context.Context, alone bool) error {
	m := sp.Message
	e := sp.start
	e.Alone = alone
	e.Stamp = sp.parcel

	trackMu.Lock()
	for _, fn := range m.onFence {
		fn()
	}
	m.fenced = true
	m.onFence = nil
	if e.Stamp != "" && m.parcelTurn == nil {
		m.parcelTurn = make(chan struct{}, 1)
	}
	turn := m.parcelTurn
	trackMu.Unlock()

	// Without a stream, each producer with an id of its own needs one commit. Such producers then request their fences
	// one at a time. Otherwise the renewal of a running step's permission would wait behind all those commits.
	if e.Stamp != "" && !m.Reporter.hasStream() {
		select {
		case turn <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		if m.Reporter.hasStream() { // the stream has opened meanwhile
			<-turn
		} else {
			defer func() { <-turn }()
		}
	}

	permit, recorded, err := m.Reporter.Fence(ctx, e)

	trackMu.Lock()
	defer trackMu.Unlock()
	sp.permit.Store(permit)
	sp.recorded = sp.recorded || recorded
	sp.permitTooShort = errors.Is(err, ErrNoTime)
	if err == nil && m.tracked != nil && !sp.counted {
		sp.counted = true
		m.tracked.permits++
	}
	return err
}

// TakePermit makes the step use the permit of own, and stops its former permit. own is the same running step, which has
// been reported again as a message of its own.
func (sp *Span) TakePermit(own *Span) { sp.permit.Swap(own.permit.Load()).Stop() }

// OnlyParcel is a special value of Event.Instance. It marks the end of a workflow that counts only if the instance has
// stored the id as a parcel, which is an id that a producer has published inside another message.
//
// Package weave needs that condition, because the argument of a producer that it has found can be any message. A
// producer may send a mail about a failed order, for example, and that must not mark the order as done.
const OnlyParcel = "(parcel)"

// CompleteParcel is for a fenced step whose argument has an id of its own, called a parcel. It reports that id as a
// message that is done. For a step that package weave has inserted, this counts only if the instance has stored the
// parcel at the step's start.
func (sp *Span) CompleteParcel() {
	e := sp.start
	r := sp.Message.Reporter
	if sp.parcel == "" || sp.Permit() == nil {
		return
	}

	e.ID = sp.parcel
	e.Kind = "workflow"
	if sp.woven {
		e.Instance = OnlyParcel
	}
	r.Add(endOf(e, "", true))
}

// End queues the end of the span, which has completed if failure is empty. It blocks only for [Message.BeforeEnd].
//
// For a workflow of package profiler the caller must call wait, which returns the instance's answers. With commit, the
// last of them comes only after the commit. The result ended says whether the message has ended with this span.
func (sp *Span) End(failure string, commit bool) (wait func() []error, ended bool) {
	trackMu.Lock()
	defer trackMu.Unlock()

	m := sp.Message
	if sp.hasEnded {
		return nil, false
	}

	sp.hasEnded = true
	if sp.start.ID != "" {
		sp.endStep(failure)
	}
	if !sp.IsWorkflow() {
		return nil, false
	}

	if !sp.woven {
		return sp.endAwaited(failure, commit)
	}

	m.prepareEnd()
	ends := m.endWorkflow(sp, failure)
	for _, e := range ends {
		m.Reporter.Add(e)
	}

	m.tracked.workflows--
	m.tracked.dropIfUnused()
	return nil, len(ends) > 0
}

// endAwaited is the part of [Span.End] for a workflow of package profiler, whose caller waits for the instance's
// answers. The caller holds trackMu.
func (sp *Span) endAwaited(failure string, commit bool) (wait func() []error, ended bool) {
	m := sp.Message
	ends := m.endWorkflow(sp, failure)
	answers := make([]func() error, len(ends))
	for i, e := range ends {
		e.Commit = commit && i == len(ends)-1
		answers[i] = m.Reporter.Send(e)
	}

	return func() []error {
		errs := make([]error, len(answers))
		for i, answer := range answers {
			errs[i] = answer()
		}

		trackMu.Lock()
		defer trackMu.Unlock()
		m.tracked.workflows--
		m.tracked.dropIfUnused()
		return errs
	}, len(ends) > 0
}

// endStep reports the end of the step if this was its last run. The caller holds trackMu.
func (sp *Span) endStep(failure string) {
	sp.endPermit(failure != "")

	m := sp.Message
	step := sp.step()
	step.recorded = step.recorded || sp.recorded
	step.startQueued = step.startQueued || !sp.dropped
	step.failure = cmp.Or(step.failure, failure)
	step.runs--
	if step.runs > 0 {
		return
	}

	if step.recorded && (m.Open.Load() || sp.outside) { // a late end would count for the next attempt
		end := endOf(sp.start, step.failure, step.startQueued)
		end.Took = time.Since(step.began)
		m.Reporter.Add(end)
	}

	m.steps = slices.DeleteFunc(m.steps, func(s openStep) bool { return s.runs == 0 })
}

// endPermit stops the permit of the step, and notes whether its expiry has made it fail. The caller holds trackMu.
func (sp *Span) endPermit(failed bool) {
	m := sp.Message
	permit := sp.Permit()
	if permit == nil && !sp.permitTooShort {
		return
	}

	// Only the latest run of a step counts, so a successful retry clears an earlier expiry.
	run := sp.start
	run.Stamp = sp.parcel
	m.expired = slices.DeleteFunc(m.expired, func(e Event) bool { return e == run })
	if failed && (sp.permitTooShort || permit.expired()) {
		m.expired = append(m.expired, run)
	}

	if permit != nil {
		permit.Stop()
	}
	if sp.counted {
		m.tracked.permits--
		m.tracked.dropIfUnused()
	}
}
