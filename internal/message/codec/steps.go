package codec

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Step is one execution of a step, as an [Envelope] lists it; see mirror.Step.
type Step struct {
	Name           string
	Kind           StepKind
	Phase          Phase
	Order, Attempt uint32
}

// StepKind is the stored number of a profiler.Kind.
type StepKind uint8

// These are the kinds of steps that the codec tells apart.
const (
	Service  StepKind = 4
	Producer StepKind = 5
)

var stepKindNames = [...]string{"unknown", "channel", "workflow", "consumer", Service: "service", Producer: "producer"}

// String returns the name by which a record knows the kind.
func (k StepKind) String() string {
	if int(k) >= len(stepKindNames) {
		return stepKindNames[0]
	}
	return stepKindNames[k]
}

func parseStepKind(name string) StepKind {
	return StepKind(max(0, slices.Index(stepKindNames[:], name)))
}

// Phase is the stored number of a profiler.Phase. Those of a panic and of runtime.Goexit count as StepFailed.
type Phase uint8

// These are the phases of a step.
const (
	StepStarted Phase = 1 + iota
	StepCompleted
	StepFailed
)

func (p Phase) outcome() record.Outcome {
	switch p {
	case StepStarted:
		return ""
	case StepCompleted:
		return record.Completed
	}
	return record.Failed
}

var stepPhases = map[record.Outcome]Phase{"": StepStarted, record.Completed: StepCompleted, record.Failed: StepFailed}

// Open returns the steps that have begun, and whose end is unknown.
func (m *Envelope) Open() []Step {
	return slices.DeleteFunc(slices.Clone(m.Steps), func(s Step) bool { return s.Phase != StepStarted })
}

// Unsettled reports whether a producer has failed or was cut off, and was not retried with success.
func (m *Envelope) Unsettled() bool { return record.IsUnsettled(m.ListedSteps()) }

// ListedSteps returns all steps that the envelope lists. Those of a delivery include its effects.
func (m *Envelope) ListedSteps() (steps []record.Step) {
	for _, s := range m.Steps {
		step := record.Step{Name: s.Name, Kind: s.Kind.String(), Outcome: s.Phase.outcome(), Attempt: s.Attempt}
		steps = append(steps, step)
	}
	return steps
}

// otherSteps returns the steps of a delivery that are not among the effects in its journal, of this attempt or an
// earlier one.
func (m *Envelope) otherSteps(j *record.Journal) (steps []record.Step) {
	for _, s := range m.Steps {
		isEffect := slices.ContainsFunc(j.Effects, func(e record.Effect) bool { return e.Name == s.Name })
		if !isEffect && !slices.Contains(j.Earlier, s.Name) {
			steps = append(steps, record.Step{Name: s.Name, Kind: s.Kind.String(), Outcome: s.Phase.outcome()})
		}
	}
	return steps
}

// These limits apply to the steps that an envelope lists for a delivery: to those that have completed, and to all.
const (
	maxEndedSteps = 32
	maxOpenSteps  = MaxSteps - maxEndedSteps
)

// appendSteps converts the effects and steps of the record r to the steps of an envelope, and appends them. Each effect
// appears as a producer, once for each name and outcome, and the other steps follow. Completed effects come first,
// because a success after a failure of the same name would count as its retry. A done message lists no steps.
func appendSteps(steps []Step, r *record.Record) []Step {
	if r.Stage() == record.StageDone {
		return steps
	}

	add := func(name string, kind StepKind, phase Phase) {
		s := Step{Name: name, Kind: kind, Phase: phase, Attempt: r.Attempts}
		if len(steps) < maxOpenSteps && !slices.Contains(steps, s) {
			steps = append(steps, s)
		}
	}

	for i := range r.Effects {
		e := &r.Effects[i]
		if e.State == record.EffectCompleted && len(steps) < maxEndedSteps {
			add(e.Name, Producer, StepCompleted)
		}
	}

	for _, name := range r.Earlier {
		if !slices.ContainsFunc(r.Effects, func(e record.Effect) bool { return e.Name == name }) {
			add(name, Producer, StepFailed)
		}
	}

	for i := range r.Effects {
		e := &r.Effects[i]
		switch e.State {
		case record.EffectBegun:
			add(e.Name, Producer, StepStarted)
		case record.EffectFailed:
			add(e.Name, Producer, StepFailed)
		case record.EffectPermanent: // its outcome is known, so it is no publish in doubt
			add(e.Name, Service, StepFailed)
		default:
		}
	}

	for _, s := range r.Steps {
		add(s.Name, parseStepKind(s.Kind), stepPhases[s.Outcome])
	}

	for i := range steps {
		steps[i].Order = uint32(i) + 2 // the workflow has the number 1
	}
	return steps
}
