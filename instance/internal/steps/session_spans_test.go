package steps

import (
	"slices"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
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
	for _, c := range []call.Call{
		&call.Begin{Workflow: "orders", Message: "o-17"},
		&call.Effect{Name: "charge"},
		&call.Effect{Name: "ship"},
		&call.EffectEnd{Name: "charge", Outcome: call.Completed},
		&call.Effect{Name: "mail"},
		&call.EffectEnd{Name: "ship", Outcome: call.Failed, Error: "closed"},
		&call.End{Outcome: call.Failed, Error: "gave up"},
	} {
		s.updateSpan(c)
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
	var ids [64]string
	for i := range ids {
		ids[i] = "order-" + strconv.Itoa(i)
	}

	b.ReportAllocs()
	for range b.N / len(ids) {
		for i, id := range ids {
			s.updateSpan(&call.Begin{Delivery: uint64(i), Workflow: "orders", Message: id})
		}
		for i := range uint64(len(ids)) {
			s.updateSpan(&call.Effect{Delivery: i, Name: "ship", ID: "1"})
		}
		for i := range uint64(len(ids)) {
			s.updateSpan(&call.EffectEnd{Delivery: i, Name: "ship", ID: "1", Outcome: call.Completed})
		}
		for i := range uint64(len(ids)) {
			s.updateSpan(&call.End{Delivery: i, Outcome: call.Completed})
		}
	}
}
