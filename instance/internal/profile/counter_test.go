package profile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// rig is a running profiler with a counter.
type rig struct {
	*profiler.Profiler
	t          testing.TB
	counter    *Counter
	delivering []string // the keys that the ledger holds
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t}
	r.counter = NewCounter(Config{
		Instance:   "a",
		Running:    func(id string) bool { return r.Running(id) },
		Delivering: func(key string) bool { return slices.Contains(r.delivering, key) },
		Dropped:    func() uint64 { return r.Stats().Dropped },
	})
	r.Profiler = run(t, r.counter)
	return r
}

// run returns a profiler that drops nothing, and runs until the test ends.
func run(t testing.TB, plugins ...profiler.Plugin) *profiler.Profiler {
	p, err := profiler.New(profiler.Config{Plugins: plugins, Overflow: profiler.Block})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- p.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	for p.Flush(t.Context()) != nil { // until Run has begun
		time.Sleep(time.Millisecond)
	}
	return p
}

func (r *rig) profile() admin.Profile {
	if err := r.Flush(context.Background()); err != nil {
		r.t.Fatal(err)
	}
	return r.counter.Profile()
}

// expect compares the rows, each as "workflow/step kind runs failures open total share". The share is "~" while the
// workflow has open runs, because it then changes with time.
func (r *rig) expect(want ...string) {
	r.t.Helper()
	var got []string
	isOpen := map[string]bool{}
	for _, s := range r.profile().Steps {
		isOpen[s.Workflow] = isOpen[s.Workflow] || s.Open > 0
		share := fmt.Sprint(s.Share)
		if isOpen[s.Workflow] {
			share = "~"
		}

		figures := fmt.Sprint(s.Runs, s.Failures, s.Open, s.TotalUs, " ", share)
		got = append(got, s.Workflow+"/"+s.Step+" "+s.Kind+" "+figures)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the rows are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func timed(ctx context.Context, s *profiler.Step, us time.Duration, err error) {
	_, span, _ := s.Begin(ctx, "")
	span.EndAfter(us*time.Microsecond, err)
}

func TestEachWorkflowHasItsOwnRowsWithTheSlowestFirst(t *testing.T) {
	r := newRig(t)
	lookup := r.Service("lookup")
	quote, quoting, _ := r.Workflow("quotes").Begin(t.Context(), "m")
	order, ordering, _ := r.Workflow("orders").Begin(t.Context(), "m") // one message is in both
	timed(quote, lookup, 5, nil)
	timed(order, lookup, 10, nil)
	quoting.EndAfter(10*time.Microsecond, nil)
	timed(order, r.Producer("ship"), 60, errors.New("no"))
	timed(order, r.Producer("ship", profiler.Instance("2")), 90, nil)
	timed(order, r.Workflow("inner"), 20, nil)
	timed(t.Context(), r.Service("outside"), 1, nil)
	ordering.EndAfter(100*time.Microsecond, nil)
	r.expect(
		"orders/ workflow 1 0 0 100 1",
		"orders/ship producer 2 1 0 150 1.5",
		"orders/inner service 1 0 0 20 0.2",
		"orders/lookup service 1 0 0 10 0.1",
		"quotes/ workflow 1 0 0 10 1",
		"quotes/lookup service 1 0 0 5 0.5",
	)
}

func TestStepsAreOpenUntilTheyOrTheirMessagesEnd(t *testing.T) {
	r := newRig(t)
	var orders, ships []profiler.Span
	for i := range 100 {
		ctx, order, _ := r.Workflow("orders").Begin(t.Context(), strconv.Itoa(i))
		_, ship, _ := r.Producer("ship").Begin(ctx, "")
		orders, ships = append(orders, order), append(ships, ship)
	}
	r.expect("orders/ workflow 0 0 100 0 ~", "orders/ship producer 0 0 100 0 ~")
	for i := range 10 {
		ships[i].EndAfter(0, nil)
		orders[50+i].EndAfter(0, errors.New("abandoned"))
	}
	r.expect("orders/ workflow 10 10 90 0 ~", "orders/ship producer 10 0 80 0 ~")
	if s := r.profile().Steps[1]; s.P50Us != nil || s.P99Us != nil || s.MaxUs != nil {
		t.Errorf("runs without a time have given times: %+v", s)
	}
	r.counter.Reset()
	r.expect("orders/ workflow 0 0 90 0 ~", "orders/ship producer 0 0 80 0 ~")
}

func TestTwoWorkflowsThatDeliverOneIDAtOnceKeepTheirOwnSteps(t *testing.T) {
	r := newRig(t)
	inOrders, order, _ := r.Workflow("orders", profiler.Stored()).Begin(ledger.Apart, "o-1")
	inBilling, bill, _ := r.Workflow("billing", profiler.Stored()).Begin(ledger.Apart, "o-1")
	r.expect("billing/ workflow 0 0 1 0 ~", "orders/ workflow 0 0 1 0 ~")
	timed(inOrders, r.Producer("ship"), 10, nil)
	order.EndAfter(20*time.Microsecond, nil)
	timed(inBilling, r.Producer("charge"), 5, nil)
	bill.EndAfter(5*time.Microsecond, nil)
	r.expect("orders/ workflow 1 0 0 20 1", "orders/ship producer 1 0 0 10 0.5",
		"billing/ workflow 1 0 0 5 1", "billing/charge producer 1 0 0 5 1")
}

func TestPercentilesCoverOnlyTheLastTimes(t *testing.T) {
	r := newRig(t)
	orders := r.Workflow("orders")
	for _, add := range []time.Duration{5000, 0} {
		for us := range time.Duration(percentileWindow) {
			timed(t.Context(), orders, add+us+1, nil)
		}
		if s := r.profile().Steps[0]; *s.P50Us != int64(add+500) || *s.P99Us != int64(add+990) || *s.MaxUs != 6000 {
			t.Errorf("p50, p99 and max are %d, %d and %d", *s.P50Us, *s.P99Us, *s.MaxUs)
		}
	}
}

func TestNamesBeyondTheLimitShareARow(t *testing.T) {
	r := newRig(t)
	for i := range 2 * maxPlaces {
		ctx, span, _ := r.Workflow("w"+strconv.Itoa(i/maxPlaces*i)).Begin(t.Context(), "m")
		timed(ctx, r.Service(strconv.Itoa(i)), 1, nil)
		span.EndAfter(time.Microsecond, nil)
	}
	rows, runs := r.profile().Steps, map[string]uint64{}
	for _, s := range rows {
		runs[s.Workflow+"/"+s.Step] = s.Runs
	}
	if len(rows) != maxRows+3 || runs["w0/(other)"] != maxPlaces-maxRows+1 || runs["(other)/(other)"] != maxPlaces {
		t.Errorf("there are %d rows, with %d and %d others", len(rows), runs["w0/(other)"], runs["(other)/(other)"])
	}
	if n := len(r.counter.table.places); n > maxPlaces {
		t.Errorf("%d places are remembered", n)
	}
}

func TestMessagesWhoseEndsWereLostAreForgotten(t *testing.T) {
	r := newRig(t)
	orders := r.Workflow("orders")
	_, running, _ := orders.Begin(t.Context(), "running")
	r.counter.Observe([]profiler.Event{{ID: "over", Step: orders, Order: 1, Phase: profiler.Started}})
	r.expect("orders/ workflow 0 0 2 0 ~")
	r.counter.Observe([]profiler.Event{{ID: "running", Step: orders, Order: 1, Phase: profiler.Started}})
	r.counter.Lost(1)
	r.expect("orders/ workflow 0 0 2 0 ~") // an earlier message with that id cannot be told apart yet
	running.EndAfter(0, nil)
	r.expect("orders/ workflow 1 0 0 0 0")
}

func TestOpenDeliveriesOutlastTheLossOfOtherEvents(t *testing.T) {
	r := newRig(t)
	orders := r.Workflow("orders", profiler.Stored())
	r.delivering = []string{"o-1", codec.SecondKey("orders", "o-2")}
	ctx, _, _ := orders.Begin(ledger.Apart, "o-1")
	orders.Begin(ledger.Apart, "o-2")
	orders.Begin(ledger.Apart, "over")
	r.expect("orders/ workflow 0 0 3 0 ~")
	r.counter.Lost(1)
	r.expect("orders/ workflow 0 0 2 0 ~")
	timed(ctx, r.Producer("ship"), 10, nil)
	r.expect("orders/ workflow 0 0 2 0 ~", "orders/ship producer 1 0 0 10 ~")
}

func TestShareCountsTheTimeOfOpenRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		files := r.Workflow("files")
		timed(t.Context(), files, 1, nil)

		ctx, _, _ := files.Begin(t.Context(), "long.csv")
		time.Sleep(4 * time.Second)
		timed(ctx, r.Producer("send"), 3_000_000, nil)

		if got := r.profile().Steps[1].Share; got < 0.74 || got > 0.76 {
			t.Errorf("a step that took 3 s of an open run of 4 s has the share %v, want 0.75", got)
		}
	})
}
