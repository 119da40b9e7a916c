package mirror

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// maxEndedSteps limits how many finished producer steps are stored per message. The oldest are discarded first,
// but each producer's last success and last failure are kept.
const maxEndedSteps = 32

// maxOpenSteps limits how many steps of one message can be in progress at once.
const maxOpenSteps = MaxSteps - maxEndedSteps

// tracker tracks the messages that this instance is processing. It is a pure state machine: it applies profiler events
// and returns the message that changed. Locking and cache writes are left to Mirror.
type tracker struct {
	flights map[string]*flight // the messages that are being processed, by id
	// loadMessage reads a message's state from the cache. This instance or an earlier master may have stored it.
	loadMessage func(id string) (Message, bool)
	// takeOverID returns what a workflow inherits from a stored message with the same id. The function may be nil.
	takeOverID func(id, workflow string, stored Message) Message
	// wasStoppingAt reports whether this instance was stopping its workload at the given time. If a message fails
	// during such a stop, it stays in flight, so that the next master repeats it.
	wasStoppingAt  func(at time.Time) bool
	termStart      time.Time // start of this term; failures of steps that began earlier are ignored
	fencedWorkflow string    // workflow of the step that Mirror.Fence is passing to startFenced, if it is known
	sources        sources   // what the adapters have declared about the messages; it has its own lock
}

// flight is the in-memory state of a message that this instance is processing. It is removed once the
// message's final state is in the cache.
//
// The same message can be processed several times. The events of a later attempt carry a higher "flight
// number" (profiler.Event.Flight).
//
// A message's events normally arrive in order. The exception is the start of a fenced step: Mirror.Fence
// reports it directly, while older events may still be in the profiler's queue.
type flight struct {
	Message        // its field Steps is not used, see the field steps
	steps          []step
	failures       []stepFailure // of the current attempt
	number         uint32        // current flight number, see profiler.Event.Flight
	previousNumber uint32        // previous flight number, if some events with that number arrive late
	lastWorkflow   uint32        // profiler.Event.Order of the last workflow that has begun to process this message
	hasEnded       bool          // whether no more events of this message will arrive
	dirty          bool          // whether the message has changed since it was last written to the cache
	inherited      bool          // whether the message was in flight before its first attempt here began
	diverged       bool          // whether a deposed master had it too, and may have published it
	fenceRefused   bool          // whether Mirror.Fence has refused the last fenced step of the current attempt
	startedAt      time.Time     // when the last attempt began

	// A parcel is something that a step publishes under an id of its own. parcelEnds has the parcels that have ended,
	// and whose records are updated at the next write of this message.
	parcelEnds []parcelEnd
	// parcelProducers maps each id in Parcels to the names of the producers that may have published it.
	parcelProducers map[string][]string
}

// step is a Step plus the flight number that identifies the attempt in which it ran. Steps inherited from an
// attempt that has ended get an artificially low number, so that they count as older than any event.
type step struct {
	Step
	flight  uint32
	fenced  bool   // whether Mirror.Fence has allowed the step to run
	repeats bool   // whether it is a producer that may publish the message a second time
	digest  string // identifies what the step publishes, see WithDigest

	inherited bool // whether it is from an attempt that had ended before the current one began
	// parcels has the ids of its own under which the step publishes. There can be several, because an instance records
	// overlapping runs as one step.
	parcels []string
}

// message returns the current state as a Message. To save an allocation, it reuses the given slice for the
// steps.
func (f *flight) message(steps []Step) Message {
	m := f.Message
	for i := range f.steps {
		steps = append(steps, f.steps[i].Step)
	}

	m.Steps = steps
	m.Repeated = f.repeated()

	// Several workflows can process one message. If an earlier one has begun a publish whose outcome is unknown,
	// doubtOf has that workflow's name. Clear the name if no publish is in doubt any more, or if that workflow has the
	// message again.
	if m.doubtOf == m.Workflow || (m.doubtOf != "" && !m.Unsettled()) {
		m.doubtOf = ""
	}
	if m.State == Done {
		m.DoneBy = withoutName(m.DoneBy, m.Workflow)
	}
	return m
}

// isNew reports whether the flight has never been written to the cache. The first write sets its epoch.
func (f *flight) isNew() bool { return f.Epoch == 0 }

// isLaterFlight reports whether a is newer than b. Both are values of profiler.Event.Flight, which may wrap around.
func isLaterFlight(a, b uint32) bool { return int32(a-b) > 0 }

// apply updates the state of a message by a profiler event. It returns that state, or nil if the event is ignored.
func (b *tracker) apply(e *profiler.Event) *flight {
	isOfMessage := e.ID != "" && e.Step != nil && e.Order != 0
	if !isOfMessage || e.Step.Stored() {
		return nil
	}

	flow := isWorkflow(e)
	end := e.Message // how the message ends with this event, if it does
	if flow && end == 0 {
		end = e.Phase
	}
	if isEnd(end) {
		defer b.sources.set(e.ID, e.Flight, delivery.Source{})
	}

	f := b.flightOf(e, end)
	if f == nil {
		return nil
	}

	f.Updated = e.Time().UnixMilli()
	switch {
	case flow:
		f.applyWorkflow(e)
	case e.Phase == profiler.Started:
		f.beginStep(e)
	default:
		f.endStep(e)
	}

	// A producer without a fence may have declared an id of its own for what it publishes.
	if e.Step.Kind() == profiler.Producer && !e.Step.Fenced() {
		id := b.sources.takeParcel(e)
		if i := f.stepIndex(e); id != "" && i >= 0 {
			f.addParcel(i, id)
		}
	}

	if isEnd(end) {
		b.endAttempt(f, e, end)
	}
	return f
}

// isEnd reports whether a phase says that a step has ended, with or without success.
func isEnd(phase profiler.Phase) bool { return phase != 0 && phase != profiler.Started }

// flightOf returns the state of the message to which an event belongs, and begins a new attempt if necessary. It
// returns nil if the event is to be ignored. end is how the message ends with the event, if it does.
func (b *tracker) flightOf(e *profiler.Event, end profiler.Phase) *flight {
	f := b.flights[e.ID]
	isOpen := f != nil && !f.hasEnded
	if isOpen && e.Flight == f.number {
		return f
	}

	// The end of a step that began in an earlier term is ignored, because another master may have processed the
	// message since. Only the completion of the whole message still counts.
	completesMessage := e.Phase == profiler.Completed && end == profiler.Completed
	if e.Phase != profiler.Started && !completesMessage && e.Time().Add(-e.Took).Before(b.termStart) {
		return nil
	}

	// The event is late, because the start of a fenced step arrived before it.
	if isOpen && !isLaterFlight(e.Flight, f.number) {
		return f
	}

	// The event that began the message was dropped.
	if !isWorkflow(e) && !isEnd(end) {
		return nil
	}

	if b.isEndOfUnknownParcel(e) {
		return nil
	}
	return b.beginAttempt(f, e)
}

// endAttempt applies an event that ends an attempt of the message with the outcome end.
func (b *tracker) endAttempt(f *flight, e *profiler.Event, end profiler.Phase) {
	hasFailure := end != profiler.Completed || (isWorkflow(e) && e.Phase != end)
	switch {
	case e.Flight != f.number:
		f.dropAttemptSteps(e.Flight, end)
	case hasFailure && b.wasStoppingAt != nil && b.wasStoppingAt(e.Time()):
		f.hasEnded = true // the message stays in flight, so that the next master finds it
	case end == profiler.Failed && f.wasStoppedByCluster(e):
		f.dropAttemptSteps(f.number, end)
		f.hasEnded = true // the message stays in flight, because no sender may be left to deliver it again
	default:
		f.finish(end)
	}
}

// wasStoppedByCluster reports whether the cluster, and not the message, has caused the failure in e. Either the
// workflow was interrupted, or a fenced step was refused for a message that an earlier attempt had left in flight.
func (f *flight) wasStoppedByCluster(e *profiler.Event) bool {
	if f.inherited && f.fenceRefused {
		return true
	}
	return isWorkflow(e) && report.Interrupted(errorText(e))
}

// isWorkflow reports whether an event is about a top-level workflow, as opposed to a step or a nested
// workflow.
func isWorkflow(e *profiler.Event) bool { return e.Step.Kind() == profiler.Workflow && e.Parent == 0 }

// workflowOf returns the name of the workflow in which an event begins a message, or "" if that is unknown.
func (b *tracker) workflowOf(e *profiler.Event) string {
	if isWorkflow(e) {
		return truncateName(e.Step.Name())
	}
	return b.fencedWorkflow
}

// startFenced records the start of a step for Mirror.Fence, and returns the message's state. The message may
// still be unknown, because Fence bypasses the profiler's event queue; startFenced then adds it. It returns
// false if the message has too many steps.
func (b *tracker) startFenced(e *profiler.Event) (*flight, bool) {
	f := b.flights[e.ID]
	if f == nil || f.hasEnded || isLaterFlight(e.Flight, f.number) {
		f = b.beginAttempt(f, e)
	}

	f.Updated = e.Time().UnixMilli()
	if isWorkflow(e) {
		f.applyWorkflow(e)
		return f, true
	}
	return f, f.beginStep(e)
}

// recordFenceResult records whether Mirror.Fence allowed a step to run, and returns the message if it has changed, or
// nil. A refused step never ran, so it is removed from the message.
func (b *tracker) recordFenceResult(e *profiler.Event, agreed bool) *flight {
	f := b.flights[e.ID]
	if f == nil {
		return nil
	}
	if e.Flight == f.number {
		f.fenceRefused = !agreed
	}

	i := f.stepIndex(e)
	if i < 0 || f.steps[i].fenced { // a step that was allowed before is running, so it stays
		return nil
	}
	if agreed {
		f.steps[i].fenced = true
		return nil
	}
	f.removeStep(i)
	return f
}

// beginAttempt starts a new attempt to process a message, and returns its new state. f is the previous state, or nil if
// there is none in memory.
func (b *tracker) beginAttempt(f *flight, e *profiler.Event) *flight {
	source := b.sources.get(e.ID, e.Flight)
	if f == nil || f.hasEnded {
		var old Message
		if f != nil { // use f, because the last state of the message may not be in the cache yet
			old = f.message(nil)
		} else {
			old, _ = b.loadMessage(e.ID) // for a new message, loadMessage returns an empty one
			if b.takeOverID != nil {
				old = b.takeOverID(e.ID, b.workflowOf(e), old)
			}
		}

		if delivery.Differ(source.Stamp, old.Stamp) {
			old = Message{} // another message had this id
		}

		f = &flight{Message: Message{ID: e.ID, Workflow: old.Workflow, Payload: old.Payload, Error: old.Error}}
		f.Attempts = old.endedAttempts()
		f.Digests = old.Digests
		f.DoneBy = old.doneBy()
		f.copySourceAndRepeats(&old)
		f.inherited = old.State == InFlight && old.PartOf == ""
		f.diverged = old.Diverged

		// Keep the publishing steps of earlier attempts. Their low flight number makes them older than any event.
		if old.State != Done || old.doubtOf != "" {
			f.inheritDoubt(&old)
			for _, s := range old.Steps {
				if s.Publish() {
					f.addStep(step{Step: s, flight: e.Flight - 1<<30, inherited: true})
				}
			}
		}

		f.inheritParcels()
		b.flights[e.ID] = f
	} else { // the previous flight has not ended, so some of its events will still arrive
		f.previousNumber = f.number
	}

	f.Stamp = cmp.Or(source.Stamp, f.Stamp)
	f.Repeats = source.Repeats || (f.Repeats && f.inherited)
	f.State = InFlight
	f.Attempts++
	f.fenceRefused = false
	f.failures = nil
	f.number = e.Flight
	f.lastWorkflow = 1
	f.setStartTime(e)
	return f
}

// setStartTime sets the start time of the current attempt. It is the time of e, minus the duration that e reports.
func (f *flight) setStartTime(e *profiler.Event) {
	at := e.At - e.Took
	f.Begun = uint64(max(0, at))
	f.startedAt = e.Time().Add(-e.Took)
	f.Started = f.startedAt.UnixMilli()
}

// applyWorkflow records that a workflow has started or finished processing the message. It updates the number of
// attempts, the payload and the error.
func (f *flight) applyWorkflow(e *profiler.Event) {
	name := truncateName(e.Step.Name())
	isRenamed := f.Workflow != name && f.lastWorkflow == e.Order
	beginsAttempt := e.Phase == profiler.Started || isRenamed || f.Workflow == ""

	switch {
	case e.Flight != f.number:
		if e.Flight != f.previousNumber { // the first late event of an earlier flight, which counts as an attempt
			f.previousNumber = e.Flight
			f.Attempts++
			for i := range f.steps {
				if f.steps[i].flight == f.number {
					f.steps[i].Attempt = f.Attempts
				}
			}
		}
		beginsAttempt = false
	case e.Order > f.lastWorkflow: // a second workflow is processing the same id
		f.markOverlapRepeats(e.Order)
		f.lastWorkflow = e.Order
		f.Attempts++
		beginsAttempt = true
	}

	if beginsAttempt {
		f.setStartTime(e)
		f.Workflow = name
		if slices.Contains(f.DoneBy, name) {
			f.markRedone()
		}
		f.DoneBy = withoutName(f.DoneBy, name)
		if !slices.ContainsFunc(f.steps, func(s step) bool { return s.Attempt == f.Attempts }) {
			f.Step = f.Workflow // no step of this attempt is known yet
		}
	}

	if e.Detail != nil && e.Detail.Payload != nil && !f.Flow() {
		f.Payload = slices.Clone(e.Detail.Payload)
	}

	if e.Phase == profiler.Completed {
		f.Error = ""
		f.DoneBy = withName(f.DoneBy, name)
	} else if e.Phase != profiler.Started {
		f.Error = errorText(e)
	}
}

// finish ends a message as done or as failed.
func (f *flight) finish(how profiler.Phase) {
	f.hasEnded = true
	f.settleParcels(how == profiler.Completed && !slices.ContainsFunc(f.steps, f.keepsDoubt))
	f.dropAttemptSteps(f.number, how)

	// An inherited message that fails here is stranded unless its source delivers it again; see report_stranded.go.
	mayBeStranded := f.stranded || f.inherited
	f.stranded = mayBeStranded && !f.Repeats && how != profiler.Completed

	f.FailedStep = f.findFailedStep()
	f.State = Failed
	if how == profiler.Completed {
		f.State = Done
		f.Error = ""
		f.FailedStep = ""
		f.Redone = false
	}
}

// dropAttemptSteps removes the steps of the attempt with the given flight number, and of earlier attempts. If the
// attempt did not succeed, producer steps are kept, because their effects are visible outside.
func (f *flight) dropAttemptSteps(number uint32, how profiler.Phase) {
	f.Repeated = f.repeated()
	steps := f.steps
	if f.doubtOf != "" {
		steps = slices.Clone(steps) // keepsDoubt reads f.steps meanwhile
	}
	f.steps = slices.DeleteFunc(steps, func(s step) bool {
		if isLaterFlight(s.flight, number) {
			return false
		}
		isSettled := how == profiler.Completed && !f.keepsDoubt(s)
		return isSettled || !s.Publish()
	})
}

// stepIndex returns the index in f.steps of the step that the event is about, or -1.
func (f *flight) stepIndex(e *profiler.Event) int {
	return slices.IndexFunc(f.steps, func(s step) bool { return s.flight == e.Flight && s.Order == e.Order })
}

// beginStep records that the event's step has started. It returns false if the message already has
// too many steps.
func (f *flight) beginStep(e *profiler.Event) bool {
	if f.stepIndex(e) >= 0 {
		return true // startFenced has added the step already
	}
	f.advanceToStep(e)
	return f.addEventStep(e)
}

// advanceToStep records in f.Step that the message has reached the step of event e. It never moves f.Step back to an
// earlier step.
func (f *flight) advanceToStep(e *profiler.Event) {
	ahead := func(s step) bool { return s.flight == e.Flight && s.Order > e.Order }
	if e.Flight == f.number && !slices.ContainsFunc(f.steps, ahead) {
		f.Step = truncateName(e.Step.Name())
	}
}

// endStep handles the end of a step. If the step failed, its error becomes the message's error. A producer stays in the
// list of steps with its outcome, and any other step is removed.
func (f *flight) endStep(e *profiler.Event) {
	f.noteOutcome(e)
	i := f.stepIndex(e)
	refused := e.Message != 0 && e.Parent > 0 // the step is fenced, and was refused before it ran
	if e.Phase != profiler.Completed && (!refused || f.Error == "") {
		f.Error = errorText(e)
	}

	if i >= 0 && e.Phase != profiler.Completed && !refused {
		f.endParcels(f.steps[i].parcels, errorText(e))
	}

	switch {
	case refused || (e.Message != 0 && i < 0):
		if i >= 0 {
			f.removeStep(i)
		}
	case i < 0:
		f.advanceToStep(e)
		if e.Step.Kind() == profiler.Producer {
			f.addEventStep(e)
		}
	case f.steps[i].Publish():
		f.steps[i].Phase = e.Phase
		if e.Phase == profiler.Completed {
			f.addDigest(f.steps[i].digest)
		} else {
			f.markRetries(i)
		}
		f.trimEndedSteps()
	default:
		f.removeStep(i)
	}
}

// addEventStep adds the event's step to the message. It returns false if the message already has too many steps.
func (f *flight) addEventStep(e *profiler.Event) bool {
	// A late event belongs to the previous attempt.
	attempt := f.Attempts
	if e.Flight != f.number {
		attempt = max(1, attempt-1)
	}
	s := step{Step: Step{truncateName(e.Step.Name()), e.Step.Kind(), e.Phase, e.Order, attempt}, flight: e.Flight}
	s.repeats = f.isRepeat(s.Step)
	return f.addStep(s)
}

// addStep appends a step to the message, and reports whether the message had room for it.
func (f *flight) addStep(s step) bool {
	f.steps = append(f.steps, s)
	f.trimEndedSteps()
	if len(f.steps) <= maxOpenSteps {
		return true
	}
	f.removeStep(len(f.steps) - 1)
	return false
}

// trimEndedSteps discards the oldest finished steps until at most maxEndedSteps remain. It keeps each producer's last
// success and last failure.
func (f *flight) trimEndedSteps() {
	ended := 0
	for i := range f.steps {
		if f.steps[i].Phase != profiler.Started {
			ended++
		}
	}

	for i := 0; i < len(f.steps) && ended > maxEndedSteps; i++ {
		s := &f.steps[i]
		again := func(o step) bool {
			sameOutcome := (o.Phase == profiler.Completed) == (s.Phase == profiler.Completed)
			return o.Phase != profiler.Started && sameOutcome && o.Name == s.Name
		}
		if s.Phase != profiler.Started && slices.ContainsFunc(f.steps[i+1:], again) {
			f.keepRepeatMark(s)
			f.removeStep(i)
			i--
			ended--
		}
	}
}

func (f *flight) removeStep(i int) { f.steps = slices.Delete(f.steps, i, i+1) }

// errorText returns the error text for a step that did not complete.
func errorText(e *profiler.Event) string {
	text := e.Phase.String()
	if e.Detail != nil && e.Detail.Err != "" {
		text = e.Detail.Err
	}
	return text[:min(len(text), MaxError)]
}

// copySourceAndRepeats copies from an earlier version of the message what is known about its source and its
// repetitions.
func (m *Message) copySourceAndRepeats(old *Message) {
	m.Stamp = old.Stamp
	m.Repeats = old.Repeats
	m.Redone = old.Redone
	m.Repeated = old.Repeated
	m.Parcels = old.Parcels
	m.stranded = old.stranded
}

// truncateName cuts a name to MaxName bytes.
func truncateName(name string) string { return name[:min(len(name), MaxName)] }
