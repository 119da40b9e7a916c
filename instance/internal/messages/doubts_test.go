package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

var errDeclined = profiler.Permanent(errors.New("declined"))

func (m *master) deliver(id string, handle func(context.Context) error) {
	_ = m.profiler.Workflow("orders").Deliver(m.t.Context(), id, handle) // the tests read the outcome from the record
}

// charge delivers an order whose only effect has the given result.
func (m *master) charge(id string, result error) {
	m.deliver(id, func(ctx context.Context) error { return m.effect(ctx, "charge", result) })
}

// advice returns all advice about messages, with one line for each finding that begins with its code.
func (m *master) advice() (text string) {
	m.must(m.commitChange(m.t.Context()))
	m.FindLooseEnds(m.t.Context())
	for _, f := range slices.Concat(m.sweep().Advice, m.LooseEnds().Advice, m.DoubtFindings().Advice) {
		text += f.Code + ": " + strings.ReplaceAll(findings.Whole(f), "\n", " ") + "\n"
	}
	return text
}

func (m *master) expectNoAdvice(when string) {
	m.t.Helper()
	if got := m.advice(); got != "" {
		m.t.Errorf("%s the advice is %s, want none", when, got)
	}
}

func (m *master) expectListed(state string, want ...string) {
	m.t.Helper()
	if got := m.listed(state); !slices.Equal(got, want) {
		m.t.Errorf("the state %s selects %q, want %q", state, got, want)
	}
}

// wantOrder checks that a text has all the parts, in this order.
func wantOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		_, rest, found = strings.Cut(rest, part)
		if !found {
			t.Errorf("got %s, want it to contain %q in this order", text, parts)
			return
		}
	}
}

func keyOf(id, effect string) string { return record.Key("orders", id, "", effect, "") }

func TestLateAnswerIsReportedAfterAMinuteUntilTheOrderSucceeds(t *testing.T) {
	m := newMaster(t)
	m.charge("o-1", io.EOF)
	m.expectNoAdvice("at once")
	m.expectListed(delivery.StateInDoubt)

	m.clockOffset = 2 * stuck.StallTime
	wantOrder(t, m.advice(), "in-doubt: ", `"o-1"`, "ask the system", keyOf("o-1", "charge"), "undo by hand")
	m.expectListed(delivery.StateInDoubt, "o-1")
	m.expectListed(delivery.StateUnfinished)

	m.clockOffset = stuck.LeftoverTime + time.Hour
	m.advice()
	m.expectListed(admin.MessageFailed, "o-1")
	wantOrder(t, m.advice(), "in-doubt: ", `"o-1"`)

	m.charge("o-1", nil)
	m.expectNoAdvice("after the success")
}

func TestDoubtsAreOneLineUntilTheyAreAcknowledged(t *testing.T) {
	m := newMaster(t)
	m.charge("abandoned", io.EOF)
	m.charge("cancelled", io.EOF)
	m.must(m.cfg.Ledger.Cancel("cancelled"))
	m.charge("retried", errDeclined)
	m.must(m.cfg.Ledger.Retry("retried"))
	for id, result := range map[string]error{"declined": errDeclined, "done": nil} {
		m.deliver(id, func(ctx context.Context) error {
			_ = m.effect(ctx, "track", io.EOF) // it is optional
			return m.effect(ctx, "charge", result)
		})
	}

	m.clockOffset = 2 * stuck.StallTime
	for _, epoch := range []uint64{2, 3} {
		advice := m.advice()
		wantOrder(t, advice, "in-doubt: ", "1 of 3 such messages")
		if strings.Count(advice, "\n") != 1 {
			t.Errorf("the advice is %s, want one line", advice)
		}
		m.expectListed(delivery.StateInDoubt, "abandoned", "cancelled", "declined")
		m.expectListed(delivery.StateUnfinished)
		m.takeOver(epoch)
	}

	m.advice()
	m.Acknowledge()
	if got := m.DoubtFindings().Advice; got != nil {
		t.Errorf("before the next sweep the advice is %v, want none", got)
	}
	m.expectNoAdvice("after acknowledge")
	m.takeOver(4)
	m.expectNoAdvice("in the next term")
	m.expectListed(delivery.StateInDoubt)

	m.charge("abandoned", io.EOF)
	m.expectListed(delivery.StateInDoubt, "abandoned")
}

func TestDoubtOutlastsTheEvictionOfItsRecord(t *testing.T) {
	m := newMaster(t, func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 10, Eternal: true}}
	})
	m.charge("o-1", io.EOF)
	m.must(m.cfg.Ledger.Cancel("o-1"))
	for i := range 100 {
		m.charge(fmt.Sprint(i), nil)
	}

	wantOrder(t, m.advice(), "in-doubt: ", keyOf("o-1", "charge"))
	m.expectListed(admin.MessageCancelled)
}

func TestEachTextNamesTheKeyBeforeItAdvisesToUndo(t *testing.T) {
	m := newMaster(t)
	m.order("o-1", io.EOF)
	key := keyOf("o-1", "ship")

	m.clockOffset = 2 * stuck.StallTime
	advice := m.advice()
	wantOrder(t, advice, "unfinished: ", "may have happened", "ask the system", key, "undo by hand")
	if strings.Contains(advice, "in-doubt: ") {
		t.Errorf("the advice names the order twice: %s", advice)
	}
	wantOrder(t, m.show("o-1", true).Now, key, "may have happened", "ask its receiver", "cancel it")

	cancelled, err := m.Cancel(t.Context(), admin.MessageRef{ID: "o-1"})
	m.must(err)
	wantPart(t, cancelled.EffectsInDoubt, "[{Name:ship ID: Key:"+key)
}

func TestCancelStaysInTheStoryOfAnOrderThatIsCompletedNevertheless(t *testing.T) {
	m := newMaster(t)
	m.deliver("o-1", func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (any, error) {
			return nil, m.cfg.Ledger.Cancel("o-1")
		})
		return err
	})

	wantOrder(t, m.advice(), "cancel-overruled: ", `"o-1"`, "despite its cancel")
	m.expectListed(delivery.StateUnfinished)
	m.takeOver(2)
	wantOrder(t, m.advice(), "cancel-overruled: ")

	m.Acknowledge()
	m.takeOver(3)
	m.expectNoAdvice("after acknowledge")
	m.expectStory("o-1", "ship completed, cancelled, done>")
}

func TestRefundedRequestWithAConflictNeedsNoOperator(t *testing.T) {
	for name, tt := range map[string]struct {
		shipment, refund error
		status           string
		isReported       bool
	}{
		"sold out":               {errDeclined, nil, "status 409 Conflict", false},
		"another status":         {errDeclined, nil, "status 502", true},
		"an unknown outcome":     {io.EOF, nil, "status 409 Conflict", true},
		"a refund that fails":    {errDeclined, io.EOF, "status 409 Conflict", true},
		"an interrupted attempt": {errDeclined, errCutOff, "status 409 Conflict", true},
	} {
		m := newMaster(t)
		request := delivery.WithExchange(t.Context(), &delivery.Exchange{Fingerprint: "f"})
		_ = m.profiler.Workflow("orders").Deliver(request, "o-1", func(ctx context.Context) error {
			m.must(m.effect(ctx, "charge", nil))
			_ = m.effect(ctx, "ship", tt.shipment)
			_ = profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return m.receive(tt.refund) })
			return errors.New(tt.status)
		})

		m.clockOffset = 2 * stuck.StallTime
		inFlight := m.advice() + fmt.Sprint(m.sweep().Problems)
		if isReported := strings.Contains(inFlight, "o-1"); isReported != tt.isReported {
			t.Errorf("%s: the status says %s, want a report: %v", name, inFlight, tt.isReported)
		}

		if !tt.isReported {
			m.clockOffset = 0
			new(Sweeper).Sweep(t.Context(), m.API) // without room, it gives the request up
			m.expectListed(admin.MessageFailed, "o-1")
			m.expectNoAdvice("after it was given up")
		}
	}
}

func TestHalfDoneOrderIsKeptWhenItsOffsetIsReused(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	begin := &call.Begin{Source: record.Ordered, Workflow: "orders", Message: "t/0/1", Stamp: "1"}
	program.Post(begin)
	program.Post(&call.Effect{Name: "charge"})
	program.Post(&call.EffectEnd{Name: "charge", Outcome: call.Completed})
	program.Close()

	program = m.cfg.Ledger.NewSession()
	begin.Stamp = "2"
	answer, err := program.Apply(begin)
	if err != nil || answer.State != "" || len(answer.Results) > 0 {
		t.Fatalf("the new order gets %+v, %v, want it to begin without results", answer, err)
	}
	program.Post(&call.End{Outcome: call.Completed})

	const id = "t/0/1 (replaced 1)"
	key := record.Key("orders", "t/0/1", "1", "charge", "")
	wantPart(t, answer.Warning, key)
	m.takeOver(2)
	wantOrder(t, m.advice(), "in-doubt: ", id, "half done")
	wantPart(t, m.List(t.Context(), admin.MessageQuery{Search: key, Deep: true, Limit: 9}).Messages, id)

	m.expectListed(delivery.StateInDoubt, id)
	m.expectListed(admin.MessageFailed)
	m.expectListed(delivery.StateUnfinished)
	_, err = m.Retry(t.Context(), admin.MessageRef{ID: id})
	m.refuses(err, admin.KindRefused, "cannot be delivered again")

	m.Acknowledge()
	m.expectNoAdvice("after acknowledge")
}

func TestRecordOfARequestSaysThatAResultDoesNotFit(t *testing.T) {
	m := newMaster(t)
	m.deliver("o-1", func(ctx context.Context) error {
		charge := func(context.Context, string) (float64, error) { return 47.11, nil }
		_, err := profiler.Effect(ctx, "charge", "", charge)
		return errors.Join(err, io.EOF)
	})

	for _, hidesError := range []bool{true, false} {
		m.deliver("o-1", func(ctx context.Context) error {
			_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 0, nil })
			if hidesError {
				return errors.New("status 502")
			}
			return err
		})

		d := m.show("o-1", false)
		wantPart(t, d.Error, `the stored result of the effect "charge" does not fit the type int`)
		if strings.Contains(d.Error, "47.11") {
			t.Errorf("the error has the value: %s", d.Error)
		}
	}
}

func TestStoryKeepsTheTimeOfItsEndWhenTheRecordIsTidied(t *testing.T) {
	m := newMaster(t)
	m.charge("o-1", io.EOF)
	m.deliver("o-1", func(context.Context) error { return nil }) // it has not reached the effect, which is a loose end
	doneAt := func() time.Time {
		story := m.show("o-1", false).Story
		return story[len(story)-1].Time.Time
	}

	before := doneAt()
	time.Sleep(2 * time.Millisecond) // times are stored in milliseconds
	m.Acknowledge()

	written := m.show("o-1", false).Updated
	if !doneAt().Equal(before) || !written.After(before) {
		t.Errorf("done at %v and written at %v, want %v and later", doneAt(), written, before)
	}
}
