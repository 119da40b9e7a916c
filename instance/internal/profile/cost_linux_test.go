package profile

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// recorder is a plugin that keeps its batches.
type recorder struct{ batches [][]profiler.Event }

func (r *recorder) Observe(batch []profiler.Event) {
	r.batches = append(r.batches, slices.Clone(batch))
}

// BenchmarkCounting compares counting with the rest of the hooks where they are cheapest: in the instance's process,
// without a fence, a slave or a disk. An operation is a message with three steps. The metric counting-% is the CPU time
// of the counter and its queue, as a share of what the messages take without them. Run it with -cpu 1.
func BenchmarkCounting(b *testing.B) {
	const round = 2000
	hooks, tape := run(b, newMirror(b)), new(recorder)
	send(b, run(b, tape), 0, round)
	counter := newRig(b).counter
	var queue []profiler.Event
	var without, counting time.Duration
	for n := 0; n < b.N; n += round {
		began := cpuTime(b)
		send(b, hooks, n, round)
		sent := cpuTime(b)
		for _, batch := range tape.batches {
			queue = append(queue[:0], batch...)
			counter.Observe(queue)
			clear(queue)
		}
		without, counting = without+sent-began, counting+cpuTime(b)-sent
	}
	b.ReportMetric(float64(counting)/float64(b.N), "counting-ns/op")
	b.ReportMetric(100*float64(counting)/float64(without), "counting-%")
}

// cpuTime returns how much processor time this process has used.
func cpuTime(b *testing.B) time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &ts); err != nil {
		b.Fatal(err)
	}
	return time.Duration(ts.Nano())
}

// send passes n messages through the profiler and its plugins.
func send(b *testing.B, p *profiler.Profiler, first, n int) {
	orders, steps := p.Workflow("orders"), []*profiler.Step{p.Service("check"), p.Service("pack"), p.Producer("ship")}
	for i := range n {
		ctx, order, _ := orders.Begin(b.Context(), "order-"+strconv.Itoa(first+i))
		for _, s := range steps {
			_, span, _ := s.Begin(ctx, "")
			span.End(nil)
		}
		order.End(nil)
	}
	if err := p.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
}

func newMirror(b *testing.B) *mirror.Mirror {
	c, err := cache.Open(cache.Config{Cluster: "bench", Name: "a", Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	b.Cleanup(func() { cancel(); <-ended })
	if err := c.Promote(cache.Reign{Epoch: 1, Instance: c.Instance()}); err != nil {
		b.Fatal(err)
	}
	m, err := mirror.New(mirror.Config{Cache: c})
	if err != nil {
		b.Fatal(err)
	}
	return m
}
