package inspect

import (
	"cmp"
	"context"
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
)

// rankByOrderKey numbers the selected runs of each order key by their starts. A retried run goes to the back of its
// key, so parallel retries would shuffle these runs.
func rankByOrderKey(ctx context.Context, c *admin.Client, all []selected) error {
	var keyed []*selected
	for i := range all {
		s := &all[i]
		if !s.isListed {
			detail, err := c.Message(ctx, s.ref, true)
			if err != nil && !concernsOneMessage(err) {
				return err
			}
			s.turn = turnOf(detail.Message)
		}

		if s.turn.key != "" {
			keyed = append(keyed, s)
		}
	}

	slices.SortStableFunc(keyed, func(a, b *selected) int {
		return cmp.Or(cmp.Compare(a.turn.started, b.turn.started), cmp.Compare(a.turn.ended, b.turn.ended))
	})

	counts := map[string]int{}
	for _, s := range keyed {
		s.rank = counts[s.turn.key]
		counts[s.turn.key]++
	}
	return nil
}

// turn says where a run stood among those with its order key. It is the zero value for a message without one.
type turn struct {
	key            string // This is the workflow together with the order key.
	started, ended int64  // These times are milliseconds since 1970.
}

func turnOf(m admin.Message) turn {
	if m.OrderKey == "" || m.Started == nil {
		return turn{}
	}
	return turn{key: m.Workflow + "/" + m.OrderKey, started: m.Started.UnixMilli(), ended: m.Updated.UnixMilli()}
}
