package steps

import (
	"slices"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// spansOnly returns a session without a ledger, whose profiler has this plugin.
func spansOnly(t testing.TB, plugin profiler.Plugin) (*session, *profiler.Profiler) {
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{plugin}})
	if err != nil {
		t.Fatal(err)
	}

	ran := make(chan error)
	go func() { ran <- p.Run(t.Context()) }()
	t.Cleanup(func() { <-ran })
	return &session{tracker: New(Config{Profiler: p}), open: map[uint64]*deliverySpans{}}, p
}

func TestEachParallelEffectEndsItsOwnSpan(t *testing.T) {
	var ear profilertest.Ear
	s, p := spansOnly(t, &ear)
	for _, c := range []ledger.Call{
		{Op: ledger.OpBegin, Workflow: "orders", Message: "o-17"},
		{Op: ledger.OpEffect, Effect: "charge"},
		{Op: ledger.OpEffect, Effect: "ship"},
		{Op: ledger.OpEffectEnd, Effect: "charge", Mode: ledger.Completed},
		{Op: ledger.OpEffect, Effect: "mail"},
		{Op: ledger.OpEffectEnd, Effect: "ship", Mode: ledger.Failed, Error: "closed"},
		{Op: ledger.OpEnd, Mode: ledger.Failed, Error: "gave up"},
	} {
		s.updateSpan(&c)
	}

	ends := profilertest.Ends(t, p, &ear)
	slices.Sort(ends)
	profilertest.Equal(t, ends,
		"o-17 charge completed", "o-17 mail failed: gave up", "o-17 orders failed: gave up", "o-17 ship failed: closed")
}

type deafPlugin struct{}

func (deafPlugin) Observe([]profiler.Event) {}

// BenchmarkSpans measures the spans of one delivery with one effect, while 64 deliveries take turns.
func BenchmarkSpans(b *testing.B) {
	s, _ := spansOnly(b, deafPlugin{})
	calls := []ledger.Call{
		{Op: ledger.OpBegin, Workflow: "orders"},
		{Op: ledger.OpEffect, Effect: "ship", EffectID: "1"},
		{Op: ledger.OpEffectEnd, Effect: "ship", EffectID: "1", Mode: ledger.Completed},
		{Op: ledger.OpEnd, Mode: ledger.Completed},
	}
	var ids [64]string
	for i := range ids {
		ids[i] = "order-" + strconv.Itoa(i)
	}

	b.ReportAllocs()
	for range b.N / len(ids) {
		for _, c := range calls {
			for i, id := range ids {
				c.Delivery = uint64(i)
				c.Message = id
				s.updateSpan(&c)
			}
		}
	}
}
