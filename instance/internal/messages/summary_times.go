package messages

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
)

// timeIndex says which messages of a block may meet a [timeTest], so that a list reads only those. Hashes can collide,
// and the index has no times of day, so the filter still checks each message that is read.
type timeIndex struct {
	steps []indexedStep
	gaps  []indexedGap
}

// indexedStep sums up the tries of one step of a message, or its attempts.
type indexedStep struct {
	longestUs uint32 // A longer time counts as the greatest value.
	name      uint16 // the result of hashOfStep
	place     byte
	hasFailed bool
}

// indexedGap stands for a message that lacks some of its times. The fields are those of [kinds.Times].
type indexedGap struct {
	place                                    byte
	lacksAttempts, lacksSteps, lacksFailures bool
}

func hashOfStep(name string) uint16 { return uint16(maphash.String(labelSeed, name)) }

func cappedMicros(us int64) uint32 { return uint32(min(max(us, 0), math.MaxUint32)) }

// add lists the times of the message that has this place in its block.
func (x *timeIndex) add(place byte, t *kinds.Times) {
	first := len(x.steps)
	for _, try := range t.Tries {
		name := hashOfStep(try.Step)
		i := slices.IndexFunc(x.steps[first:], func(s indexedStep) bool { return s.name == name })
		if i < 0 {
			i = len(x.steps) - first
			x.steps = append(x.steps, indexedStep{name: name, place: place})
		}

		s := &x.steps[first+i]
		s.longestUs = max(s.longestUs, cappedMicros(try.TookUs))
		s.hasFailed = s.hasFailed || try.HasFailed
	}

	if t.LacksAttempts || t.LacksSteps || t.LacksFailures {
		x.gaps = append(x.gaps, indexedGap{place, t.LacksAttempts, t.LacksSteps, t.LacksFailures})
	}
}

// find returns the place of each message that may meet a condition, or lacks the times for it.
func (x *timeIndex) find(test *timeTest) (places []byte) {
	name := hashOfStep(test.step)
	least := cappedMicros(test.leastUs)
	for _, s := range x.steps {
		hasOutcome := s.hasFailed || !test.hasFailed
		if s.name == name && s.longestUs >= least && hasOutcome {
			places = append(places, s.place)
		}
	}

	for _, g := range x.gaps {
		lacks := kinds.Times{LacksAttempts: g.lacksAttempts, LacksSteps: g.lacksSteps, LacksFailures: g.lacksFailures}
		if test.mayMiss(&lacks) {
			places = append(places, g.place)
		}
	}
	return places
}
