package inspect

import (
	"cmp"
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

// withOrderKeys returns the selected runs that have an order key.
func withOrderKeys(all []selected) (keyed []*selected) {
	for i := range all {
		if all[i].turn.key != "" {
			keyed = append(keyed, &all[i])
		}
	}
	return keyed
}

// rankQueuedFirst puts the holder of a key after the runs that wait for it. These would otherwise get the turn, and do
// their work before their own cancel arrives.
func rankQueuedFirst(keyed []*selected) {
	for _, s := range keyed {
		if !s.turn.isQueued {
			s.rank = 1
		}
	}
}

// rankByStart numbers the runs of each order key by their starts. A retried run goes to the back of its key, so
// parallel retries would shuffle these runs.
func rankByStart(keyed []*selected) {
	slices.SortStableFunc(keyed, func(a, b *selected) int {
		return cmp.Or(cmp.Compare(a.turn.started, b.turn.started), cmp.Compare(a.turn.place, b.turn.place))
	})

	counts := map[string]int{}
	for _, s := range keyed {
		s.rank = counts[s.turn.key]
		counts[s.turn.key]++
	}
}

// turn says where a run stood among those with its order key. It is the zero value for a message without one.
type turn struct {
	key      string // This is the workflow together with the order key.
	started  int64  // This time is in milliseconds since 1970.
	place    uint64 // A retry changes the place, so it decides only between starts in one millisecond.
	isQueued bool
}

func turnOf(m admin.Message) turn {
	if m.OrderKey == "" || m.Started == nil {
		return turn{}
	}
	return turn{
		key:      m.Workflow + "/" + m.OrderKey,
		started:  m.Started.UnixMilli(),
		place:    m.Place,
		isQueued: m.Phase == flowapi.Queued,
	}
}
