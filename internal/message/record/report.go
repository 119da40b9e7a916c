package record

import "slices"

// These limits apply to the record of a reported message. The oldest entries are dropped first.
const (
	// MaxListed limits its steps, its digests and its parcels.
	MaxListed = 256
	// MaxDoneBy limits the workflows that have completed it.
	MaxDoneBy = 32
	// MaxEndedCalls limits the calls of producers that have ended, and likewise those that were cut off. The last
	// success and the last failure of each producer are kept beyond that.
	MaxEndedCalls = 32
)

// Report contains the fields of a Record that only a reported message or a parcel has. Its lists are replaced, and
// never changed, except for Steps.
type Report struct {
	// Steps has the calls of producers in all attempts, and the other steps that are running.
	Steps   []Step
	Payload []byte
	// Digests identifies what the completed producers have published. It stays when the message is done.
	Digests []string
	// Parcels lists the ids under which producers have begun to publish.
	Parcels []string
	// PartOf is set only in the record of a parcel. It is the id of the parcel's message.
	PartOf string
	// DoubtOf is the workflow that has left a publish with an unknown outcome, if that is not Record.Workflow.
	DoubtOf string
	// Redone says that the workflow has begun again after it had completed the message, and has not completed since.
	Redone bool
	// Stranded says that the message was inherited and has failed, and has not completed since.
	Stranded bool
	// Once says that the workflow refuses duplicates, so that the archive has to recognise the message.
	Once bool
}

// IsStranded reports whether the message was inherited, and has then failed although its source does not deliver it
// again. It is no longer in flight, so only an operator or the program's memory can bring it back.
func (r *Record) IsStranded() bool {
	return r.Kind == Reported && r.Report.Stranded && r.Stage() == StageFailed
}

// Producers returns the names of the producers that may have published the message, for Journal.Earlier.
func (p *Report) Producers() (names []string) {
	for _, s := range p.Steps {
		if s.Kind == Producer && len(s.Name) <= MaxName && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Calls returns the calls of producers that a new attempt inherits. The effects of a delivery count as such calls.
func (r *Record) Calls() (calls []Step) {
	if r.Kind != Delivery {
		return slices.DeleteFunc(slices.Clone(r.Report.Steps), func(s Step) bool { return s.Kind != Producer })
	}
	if r.Stage() == StageDone {
		return nil
	}

	for _, name := range r.Earlier {
		calls = append(calls, Step{Name: name, Kind: Producer, Outcome: Failed, Attempt: r.Attempts})
	}
	for _, e := range r.Effects {
		call := Step{Name: e.Name, Kind: Producer, Outcome: effectOutcomes[e.State], Attempt: r.Attempts}
		if e.State != EffectPermanent && !slices.Contains(calls, call) {
			calls = append(calls, call)
		}
	}
	return calls
}

// CompletedBy returns all workflows that have completed the message.
func (r *Record) CompletedBy() []string {
	if r.Stage() == StageDone && r.Workflow != "" {
		return WithName(r.DoneBy, r.Workflow, MaxDoneBy)
	}
	return r.DoneBy
}

// IsUnsettled reports whether a call of a producer has failed or was cut off, and was not retried with success.
func IsUnsettled(steps []Step) bool {
	ended := 0
	for _, s := range steps {
		if s.Outcome != "" {
			ended++
		}
	}

	// Retries do not count in a full list, because it may have dropped calls.
	for i, s := range steps {
		isIncomplete := s.Kind == Producer && s.Outcome != Completed
		if isIncomplete && (ended >= MaxEndedCalls || !wasRetried(steps, i)) {
			return true
		}
	}
	return false
}

// wasRetried reports whether a call that has not completed was retried with success. Within its attempt any later
// success of its producer counts, provided that the call itself has ended. In a later attempt the successes are
// counted: if it was its producer's third call, that attempt needs three.
func wasRetried(steps []Step, at int) bool {
	call := steps[at]
	position := 0
	successes := map[uint32]int{}
	for i, s := range steps {
		switch {
		case s.Kind != Producer || s.Name != call.Name:
		case s.Attempt == call.Attempt && i <= at:
			position++
		case s.Outcome != Completed:
		case s.Attempt == call.Attempt && call.Outcome != "":
			return true
		case s.Attempt > call.Attempt:
			successes[s.Attempt]++
		}
	}

	for _, n := range successes {
		if n >= position {
			return true
		}
	}
	return false
}

// TrimCalls drops the oldest calls beyond MaxEndedCalls, either of those that were cut off or of those that have ended.
// It keeps the last call of each producer with each outcome.
func TrimCalls(calls []Step, cutOff bool) []Step {
	surplus := -MaxEndedCalls
	for _, s := range calls {
		if (s.Outcome == "") == cutOff {
			surplus++
		}
	}

	for i := 0; i < len(calls) && surplus > 0; i++ {
		s := calls[i]
		isLike := func(later Step) bool { return later.Name == s.Name && later.Outcome == s.Outcome }
		if (s.Outcome == "") == cutOff && slices.ContainsFunc(calls[i+1:], isLike) {
			calls = slices.Delete(calls, i, i+1)
			i--
			surplus--
		}
	}
	return calls
}

// WithName returns a copy of names that ends with name. It drops the first names beyond the limit.
func WithName(names []string, name string, limit int) []string {
	names = WithoutName(names, name)
	return slices.Concat(names[max(0, len(names)+1-limit):], []string{name})
}

// WithoutName returns names without name, and leaves the argument unchanged.
func WithoutName(names []string, name string) []string {
	i := slices.Index(names, name)
	if i < 0 {
		return names
	}
	return slices.Concat(names[:i], names[i+1:])
}
