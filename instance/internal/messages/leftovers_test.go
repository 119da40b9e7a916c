package messages

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// leave begins a message with a producer in the given phase, or with none for 0.
func (m *master) leave(id string, repeats bool, producer profiler.Phase) {
	start := admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted}
	start.Repeats = repeats
	m.reportStep(start)
	if producer != 0 {
		m.report(id, admin.StepProducer, "ship", producer.String())
	}
}

func (m *master) listed(state string) (ids []string) {
	for _, d := range m.List(m.t.Context(), admin.MessageQuery{State: state, Limit: 100}).Messages {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	return ids
}

func TestOnlyLeftoversNeedNoOperator(t *testing.T) {
	m := newMaster(t)
	m.leave("unpublished", true, 0)
	m.leave("published", true, profiler.Completed)
	m.leave("doubt", true, profiler.Started)
	m.leave("undeclared", false, 0)
	m.steps.Release()
	problems := func() []string {
		ids, _ := m.idleMessages()
		return slices.Sorted(maps.Keys(ids))
	}
	if got := problems(); !slices.Equal(got, []string{"doubt", "undeclared"}) {
		t.Errorf("nobody takes up %q", got)
	}
	m.advises("unpublished", "if it still wants it")
	m.cfg.TrustedSince = func() uint64 { return 2 }
	if got := problems(); !slices.Contains(got, "unpublished") {
		t.Errorf("although fences may be lost, nobody takes up only %q", got)
	}
}

func TestEndOfADeposedMaster(t *testing.T) {
	left := codec.Envelope{ID: "m", Workflow: "orders", State: codec.InFlight, Epoch: 3, Attempts: 2}
	for name, change := range map[string]func(left, end *codec.Envelope){
		"":                   func(_, _ *codec.Envelope) {},
		"no end":             func(_, end *codec.Envelope) { end.State = codec.InFlight },
		"a failure":          func(_, end *codec.Envelope) { end.State = codec.Failed },
		"an earlier attempt": func(left, _ *codec.Envelope) { left.Attempts++ },
		"another term":       func(left, _ *codec.Envelope) { left.Epoch++ },
		"no adapter":         func(left, _ *codec.Envelope) { left.Repeats = false },
	} {
		left, end := left, left
		left.Repeats, end.State = true, codec.Done
		change(&left, &end)
		value, _ := end.MarshalBinary()
		if got := endedElsewhere(&kinds.Entry{Envelope: left}, []cache.Entry{{Value: value}}); got != (name == "") {
			t.Errorf("with %q the result is %v", name, got)
		}
	}
}

func TestLeftoversTakeHalfOfTheRoomAtMost(t *testing.T) {
	m := newMaster(t)
	m.leave("doubt", true, profiler.Started)
	for _, id := range []string{"1", "2", "3"} {
		m.leave(id, true, 0)
	}
	m.steps.Release()
	m.leave("running", true, 0)
	for _, tt := range []struct{ room, failed int }{{6, 0}, {4, 1}, {0, 3}} {
		(&Sweeper{Room: tt.room}).Sweep(t.Context(), m.API)
		if got := m.listed(admin.MessageFailed); len(got) != tt.failed {
			t.Errorf("with room for %d, %q have failed", tt.room, got)
		}
	}
	if got := m.listed(admin.MessageInFlight); !slices.Equal(got, []string{"doubt", "running"}) {
		t.Errorf("in flight are %q", got)
	}
}

func TestHalfDoneDeliveryIsGivenUpLastAndNamedUntilItIsDone(t *testing.T) {
	m, errFailed := newMaster(t), errors.New("failed")
	deliver := func(id string, ofEffect, ofHandler error) {
		_ = m.profiler.Workflow("orders").Deliver(t.Context(), id, func(ctx context.Context) error {
			charge := func(context.Context, string) (int, error) { return 1, ofEffect }
			_, err := profiler.Effect(ctx, "charge", "", charge)
			return errors.Join(err, ofHandler)
		})
	}
	s := new(Sweeper)
	sweep := func(room int) []admin.Finding {
		s.Room, s.nextSearch = room, time.Time{}
		s.Sweep(t.Context(), m.API)
		return s.Findings(shell.Target{}).Advice
	}
	deliver("charged", nil, errFailed)
	deliver("declined", errFailed, nil)
	advice, left := sweep(2), m.listed(admin.MessageInFlight)
	if advice != nil || !slices.Equal(left, []string{"charged"}) {
		t.Errorf("in flight are %q, with the advice %v", left, advice)
	}
	for i := range 3 {
		if advice := sweep(0); len(advice) != 1 || !strings.Contains(advice[0].Text, `"charged"`) {
			t.Errorf("after it was given up, the advice is %v", advice)
		}
		if i == 1 {
			s = new(Sweeper) // the next master finds it in the cache
		}
	}
	deliver("charged", errFailed, nil)
	if advice, done := sweep(0), m.listed(admin.MessageDone); advice != nil || len(done) != 1 {
		t.Errorf("done are %q, with the advice %v", done, advice)
	}
}

func TestOldLeftoversFail(t *testing.T) {
	m := newMaster(t)
	m.leave("old", true, 0)
	m.leave("doubt", true, profiler.Started)
	m.leave("undeclared", false, 0)
	m.steps.Release()
	m.leave("running", true, 0)
	(&Sweeper{Room: 100}).Sweep(t.Context(), m.API)
	if got := m.listed(admin.MessageFailed); len(got) > 0 {
		t.Errorf("%q have failed before their time", got)
	}
	m.clockOffset = stuck.LeftoverTime + time.Second
	(&Sweeper{Room: 100}).Sweep(t.Context(), m.API)
	if got := m.listed(admin.MessageFailed); !slices.Equal(got, []string{"old"}) {
		t.Errorf("%q have failed", got)
	}
}

func TestLeftoversWithPayloadsMakeRoomInMemory(t *testing.T) {
	t.Parallel()
	const large = 20 // their payloads take most of the memory for entries
	m := newMaster(t, func(cfg *cache.Config) { cfg.MaxBytes = 16 << 20 })
	m.leave("without a payload", true, 0)
	for i := range large {
		m.reportStep(admin.Step{
			ID: fmt.Sprint(i), Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted,
			Repeats: true, Payload: strings.Repeat("x", 250<<10),
		})
	}
	m.steps.Release()
	if m.entries.CanDouble() {
		t.Fatal("memory is not short")
	}
	(&Sweeper{Room: 100}).Sweep(t.Context(), m.API)
	left := m.listed(admin.MessageInFlight)
	if !m.entries.CanDouble() || len(left) < large/3 || !slices.Contains(left, "without a payload") {
		t.Errorf("memory is short: %v; in flight are %q", !m.entries.CanDouble(), left)
	}
}

func TestHalfDoneDeliveriesMakeRoomInMemoryOnlyAfterAMinute(t *testing.T) {
	t.Parallel()
	m := newMaster(t, func(cfg *cache.Config) { cfg.MaxBytes = 16 << 20 })
	buyLabel := func(context.Context, string) (string, error) { return strings.Repeat("x", 50_000), nil }

	count := 0
	for ; m.entries.CanDouble(); count++ {
		m.deliver(fmt.Sprint(count), func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "label", "", buyLabel)
			return errors.Join(err, errors.New("the printer is off"))
		})
	}

	(&Sweeper{Room: 10 * count}).Sweep(t.Context(), m.API)
	if dropped := m.listed(admin.MessageFailed); len(dropped) > 0 {
		t.Errorf("the sweep has dropped %q, want all %d messages to keep their results", dropped, count)
	}

	m.clockOffset = stuck.StallTime + time.Second
	(&Sweeper{Room: 10 * count}).Sweep(t.Context(), m.API)
	if left := m.listed(admin.MessageInFlight); !m.entries.CanDouble() || len(left) < count/2 {
		t.Errorf("%d of %d messages are left after a minute, and memory is short: %v; want most of them, and room",
			len(left), count, !m.entries.CanDouble())
	}
}
