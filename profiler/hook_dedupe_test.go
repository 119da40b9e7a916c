package profiler_test

import (
	"context"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRulesOfDedupeForAParcel(t *testing.T) {
	showRule(t, "it passes every producer until one with Fence has sent it", func(r *rig) {
		ctx, _, _ := r.orders.Begin(r.Context(), "o-1")
		label := r.p.Producer("label")
		ship := r.p.Producer("ship", profiler.Fence())

		var sent []string
		for _, s := range []*profiler.Step{label, r.p.Producer("notify"), ship, label, ship} {
			send := profiler.Wrap(s, func(context.Context, note) error { sent = append(sent, s.Name()); return nil })
			r.equal(profiler.Dedupe(r.ledger, send)(ctx, note{id: "p-1"}), nil)
		}
		r.equal(strings.Join(sent, " "), "label notify ship")
	})
}
