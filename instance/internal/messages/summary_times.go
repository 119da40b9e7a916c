package messages

import (
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// timeIndex says which messages of a block may meet a [timeTest], so that a list reads only those. It does not have the
// time at which each try has ended, so the filter still checks each message that is read.
type timeIndex struct {
	names map[stepName]uint32 // numbers the names in the block, from 0
	steps []indexedStep
	gaps  []indexedGap
	// running has the runs that have not ended. They are apart from steps, because many of them may sleep for days.
	running []indexedRun
	// All tries in the block have ended between firstEnd and lastEnd, in milliseconds since 1970.
	firstEnd, lastEnd int64
}

// stepName names a step, or with an empty step the attempts of a workflow.
type stepName struct{ workflow, step string }

// indexedStep sums up the tries of one step of a message, or its attempts.
type indexedStep struct {
	longestUs int64
	name      uint32
	place     byte
	hasFailed bool
	// isOpen says that a try is not final, so that its time and its ending may change without a write.
	isOpen bool
}

// indexedRun stands for a run that has not ended.
type indexedRun struct {
	beganMs int64
	name    uint32
	place   byte
}

// indexedGap stands for a message that lacks some of its times.
type indexedGap struct {
	place byte
	lacks kinds.Lacks
}

func newTimeIndex() *timeIndex {
	return &timeIndex{names: map[stepName]uint32{}, firstEnd: math.MaxInt64}
}

// add lists the times of a workflow's message, which has this place in its block.
func (x *timeIndex) add(place byte, workflow string, t *kinds.Times) {
	first := len(x.steps)
	for _, try := range t.Tries {
		name := x.numberOf(stepName{workflow, try.Step})
		if t.IsRun && try.Step == "" && try.Ending == record.TryRunning {
			x.running = append(x.running, indexedRun{t.BeganMs, name, place})
			continue
		}

		i := slices.IndexFunc(x.steps[first:], func(s indexedStep) bool { return s.name == name })
		if i < 0 {
			i = len(x.steps) - first
			x.steps = append(x.steps, indexedStep{name: name, place: place})
		}

		s := &x.steps[first+i]
		s.longestUs = max(s.longestUs, try.TookUs)
		s.hasFailed = s.hasFailed || try.Ending.HasFailed()
		s.isOpen = s.isOpen || !isFinal(&try)
		x.firstEnd = min(x.firstEnd, try.EndedMs)
		x.lastEnd = max(x.lastEnd, try.EndedMs)
	}

	if t.Lacks != (kinds.Lacks{}) {
		x.gaps = append(x.gaps, indexedGap{place, t.Lacks})
	}
}

func (x *timeIndex) numberOf(name stepName) uint32 {
	number, isKnown := x.names[name]
	if !isKnown {
		number = uint32(len(x.names))
		x.names[name] = number
	}
	return number
}

// estimate returns the messages that may meet a condition, or that lack the times for it. The result is exact if all
// of them meet it, and its rank is their longest time. An empty workflow stands for all.
func (x *timeIndex) estimate(workflow string, test *timeTest) (e estimate) {
	isWanted := make([]bool, len(x.names))
	mayEndInSpan := x.lastEnd >= test.from && x.firstEnd < test.upTo
	for name, number := range x.names {
		isInWorkflow := workflow == "" || name.workflow == workflow
		isWanted[number] = name.step == test.step && isInWorkflow
	}

	e.exact = x.firstEnd >= test.from && x.lastEnd < test.upTo
	for _, s := range x.steps {
		if !isWanted[s.name] {
			continue
		}

		hasOutcome := s.hasFailed || !test.hasFailed
		mayMeet := mayEndInSpan && s.longestUs >= test.leastUs && hasOutcome
		if mayMeet || s.isOpen {
			e.places = append(e.places, s.place)
			e.rank = max(e.rank, s.longestUs)
			e.exact = e.exact && !s.isOpen
		}
	}

	if !test.hasFailed && !test.hasSpan() {
		latestStart := time.Now().UnixMilli() - test.leastUs/1000
		for _, r := range x.running {
			if isWanted[r.name] && r.beganMs <= latestStart {
				e.places = append(e.places, r.place)
				e.exact = false
			}
		}
	}

	for _, g := range x.gaps {
		if test.mayMiss(g.lacks) {
			e.places = append(e.places, g.place)
			e.exact = false
		}
	}

	e.count = len(e.places)
	return e
}
