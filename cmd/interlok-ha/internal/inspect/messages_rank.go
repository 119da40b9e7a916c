package inspect

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// withOrderKeys returns the selected runs whose change concerns an order key.
func withOrderKeys(all []selected) (keyed []*selected) {
	for i := range all {
		if len(all[i].turns) > 0 {
			keyed = append(keyed, &all[i])
		}
	}
	return keyed
}

// rankQueuedFirst puts the holder of a key after the runs that wait for it. These would otherwise get the turn, and do
// their work before their own cancel arrives.
func rankQueuedFirst(keyed []*selected) {
	for _, s := range keyed {
		if !s.turns[0].isQueued {
			s.rank = 1
		}
	}
}

// rankByStart numbers the runs of each order key by their starts. A retried run goes to the back of its key, so
// parallel retries would shuffle these runs. A run with several turns goes by its earliest.
func rankByStart(keyed []*selected) {
	byStart := func(a, b turn) int { return cmp.Or(cmp.Compare(a.started, b.started), cmp.Compare(a.place, b.place)) }
	for _, s := range keyed {
		slices.SortFunc(s.turns, byStart)
	}
	slices.SortStableFunc(keyed, func(a, b *selected) int { return byStart(a.turns[0], b.turns[0]) })

	nextRank := map[string]int{}
	for _, s := range keyed {
		for _, t := range s.turns {
			s.rank = max(s.rank, nextRank[t.key])
		}
		for _, t := range s.turns {
			nextRank[t.key] = s.rank + 1
		}
	}
}

// turn says where a run stood among those with its order key.
type turn struct {
	key      string // This is the workflow together with the order key.
	started  int64  // This time is in milliseconds since 1970.
	place    uint64 // A retry changes the place, so it decides only between starts in one millisecond.
	isQueued bool
}

// addTurn records the turn of m, if that has an order key.
func (s *selected) addTurn(m admin.Message) {
	if m.OrderKey == "" || m.Started == nil {
		return
	}
	s.turns = append(s.turns, turn{
		key:      m.Workflow + "/" + m.OrderKey,
		started:  m.Started.UnixMilli(),
		place:    m.Place,
		isQueued: m.Phase == admin.PhaseQueued,
	})
}
