package messages

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// errCutOff makes master.effect end the ledger's term while the effect runs.
var errCutOff = errors.New("cut off")

func (m *master) effect(ctx context.Context, name string, result error) error {
	_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (string, error) {
		return "secret", m.receive(result)
	})
	return err
}

func (m *master) receive(result error) error {
	if result == errCutOff {
		m.cfg.Ledger.Open()
	}
	return result
}

// order delivers an order whose shipment has the given result. Like an HTTP handler, it returns only a status.
func (m *master) order(id string, shipment error) {
	_ = m.profiler.Workflow("orders").Deliver(m.t.Context(), id, func(ctx context.Context) error {
		m.must(m.effect(ctx, "charge", nil))
		switch err := m.effect(ctx, "ship", shipment); {
		case profiler.IsPermanent(err):
			m.must(profiler.Undo(ctx, "refund", "", func(context.Context, string) error { return nil }))
			return profiler.Permanent(errors.New("status 400"))
		case err != nil:
			return errors.New("status 502")
		}
		return nil
	})
}

func (m *master) takeOver(epoch uint64) {
	m.engine.End()
	m.cfg.Cache.Release()
	m.lead(epoch)
	m.cfg.Ledger.Open()
}

// both returns the master and the slave, once the slave has all changes.
func (m *master) both() []*API {
	m.must(m.commitChange(m.t.Context()))
	return []*API{m.API, m.slave}
}

func (m *master) expectStory(id, want string) {
	m.t.Helper()
	for _, a := range m.both() {
		d, err := a.Show(m.t.Context(), admin.MessageRef{ID: id}, false)
		m.must(err)
		var rows []string
		for _, e := range d.Story {
			if e.Type == runs.EventAttempt && (e.Time == nil || e.Instance != "a") {
				m.t.Errorf("an attempt lacks its time or its machine: %+v", e)
			}
			if e.Repeated {
				e.Type += " again"
			}
			rows = append(rows, strings.TrimSpace(cmp.Or(e.Label, e.Step+" "+e.Type+" "+e.Error)))
		}
		if got := strings.Join(rows, ", "); !strings.Contains("<"+got+">", want) {
			m.t.Errorf("%s:\n got %s\nwant %s", id, got, want)
		}
	}
}

func TestShowTellsTheAttemptsInOrder(t *testing.T) {
	m := newMaster(t)
	m.order("o-17", errCutOff)
	m.takeOver(2)
	const first = "<attempt, charge completed, ship in-doubt, interrupted"
	m.expectStory("o-17", first+">")
	m.order("o-17", nil)
	m.expectStory("o-17", first+", attempt, charge skipped, ship completed again, done>")
	m.expect("o-17", "done | 2 attempt| 2 done")

	for range 6 {
		m.order("o-18", io.EOF)
		m.expectStory("o-18", "<attempt, charge completed, ship error EOF, failed status 502")
	}
	m.expectStory("o-18", " missing, attempt") // The longest attempt stays, whichever that is.
	m.must(m.cfg.Ledger.Cancel("o-18"))
	m.expectStory("o-18", "failed status 502, cancelled>")
	m.must(m.cfg.Ledger.Retry("o-18"))
	m.expectStory("o-18", "failed status 502, cancelled, retried>")

	m.must(m.profiler.Workflow("orders").Deliver(t.Context(), "long", func(ctx context.Context) error {
		for n := range 60 {
			m.must(m.effect(ctx, fmt.Sprint(n), nil))
		}
		return nil
	}))
	m.expectStory("long", "<attempt, some steps are missing, 0 completed")
}

func TestListNamesTheEffectThatHasFailed(t *testing.T) {
	m := newMaster(t)
	m.order("o-17", profiler.Permanent(io.EOF))
	for _, a := range m.both() {
		d := a.List(t.Context(), admin.MessageQuery{Limit: 1}).Messages[0]
		wantPart(t, []string{d.Step, d.Error, d.FailedStep, d.StepError}, "[refund status 400 ship EOF]")
	}
	m.advises("o-17", "with a new id")
}

func TestSenderInsideADeliveryStaysInDoubtAndIsRepeated(t *testing.T) {
	m := newMaster(t)
	deliver := func(results ...error) admin.MessageDetail {
		_ = m.profiler.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
			for _, result := range results {
				send := func(context.Context) error { return m.receive(result) }
				_ = m.profiler.Producer("notify").Do(delivery.WithoutProducerCheck(ctx), "", send)
			}
			return io.EOF
		})
		return m.show("o-17", false)
	}
	deliver(errCutOff)
	d := deliver()
	wantPart(t, fmt.Sprint(d.Doubt, d.Repeated), "&[notify] <nil>")
	d = deliver(nil)
	wantPart(t, fmt.Sprint(d.Doubt, d.Repeated), "<nil> &[notify]")
}

func TestRunHasDoubtsAndRepeatsInEveryList(t *testing.T) {
	m := newMaster(t)
	row := func() string {
		d := m.List(t.Context(), admin.MessageQuery{Limit: 1}).Messages[0]
		return fmt.Sprintln(d.Doubt, d.Repeated, d.FailedStep, d.Error+d.StepError)
	}
	m.start("w", "t-1")
	task := <-m.work()
	m.step(task, "charge#1", flowapi.Report{})
	m.step(task, "book#1", flowapi.Report{Op: flowapi.OpComplete})
	m.takeOver(2)
	task = <-m.work()
	wantPart(t, row(), "&[charge#1] <nil>")
	m.step(task, "charge#1", flowapi.Report{Op: flowapi.OpComplete})
	wantPart(t, row(), "<nil> &[charge]")
	all := m.show("t-1", false).Timeline
	if last := all[len(all)-2:]; last[0].Skipped != 1 || !last[1].Repeated {
		t.Errorf("the second attempt is %+v", last)
	}
	m.step(task, "ship#1", flowapi.Report{Op: flowapi.OpFail, Error: "timeout", Retry: flowapi.Retry{BackoffMs: 1e7}})
	m.step(task, "ship#1", flowapi.Report{})
	m.play(task, flowapi.Report{Op: flowapi.OpIdle})
	wantPart(t, row(), "&[ship#1] &[charge] ship timeout")
}

func TestShowSaysThatTheStoryWasDropped(t *testing.T) {
	r := record.New(record.Delivery, "", "", record.StageDone)
	r.Attempts = 3
	r.EncodedStory = []byte{}
	events := new(API).storyOf(new(kinds.Entry), &stuck.Message{Record: r}, &admin.Message{})
	if events[0].Type != eventMissing || events[0].Label != droppedLabel {
		t.Errorf("the first event = %+v, want the label %q", events[0], droppedLabel)
	}
}

func TestCancelledMessageAsksForNoDelivery(t *testing.T) {
	m := newMaster(t)
	orders := m.profiler.Workflow("orders", profiler.Again())
	cancel := func(id string) {
		_, err := m.Cancel(t.Context(), admin.MessageRef{ID: id})
		m.must(err)
	}

	_ = orders.Deliver(t.Context(), "refused", func(ctx context.Context) error {
		return m.effect(ctx, "ship", fmt.Errorf("the master stops; %w", delivery.ErrUnrecorded))
	})
	cancel("refused")

	_ = orders.Deliver(t.Context(), "running", func(ctx context.Context) error {
		m.must(m.effect(ctx, "charge", nil))
		cancel("running")
		return m.effect(ctx, "ship", nil)
	})

	for _, id := range []string{"refused", "running"} {
		shown, err := json.Marshal(m.show(id, false))
		m.must(err)
		if strings.Contains(strings.ToLower(string(shown)), "deliver it again") {
			t.Errorf("the cancelled message asks for another delivery: %s", shown)
		}
	}
}

func TestPanicIsShownWithItsText(t *testing.T) {
	m := newMaster(t)
	func() {
		defer func() {
			if v := recover(); v != "no tariff" {
				t.Errorf("the caller recovers %v, want the handler's panic", v)
			}
		}()
		handler := func(context.Context) error { panic("no tariff") }
		_ = m.profiler.Workflow("orders").Deliver(t.Context(), "o-1", handler)
	}()

	if got := m.show("o-1", false).Error; got != "panic: no tariff" {
		t.Errorf("the error is %q, want the text of the panic", got)
	}
}

func TestStoryKeepsAnOperatorsCancelAndRetry(t *testing.T) {
	m := newMaster(t)
	of := admin.MessageRef{ID: "o-1"}
	m.order(of.ID, errors.New("timeout"))
	_, err := m.Cancel(t.Context(), of)
	m.must(err)
	_, err = m.Retry(t.Context(), of)
	m.must(err)
	m.expectStory(of.ID, "failed status 502, cancelled, retried>")

	m.order(of.ID, nil)
	m.expectStory(of.ID, "failed status 502, cancelled, retried, attempt, charge skipped, ship completed again, done>")
}

func TestStoryOfAReportedMessageKeepsItsCancel(t *testing.T) {
	m := newMaster(t)
	m.report("m1", admin.StepWorkflow, "relay", admin.StepStarted)
	_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "m1"})
	m.must(err)
	m.report("m1", admin.StepWorkflow, "relay", admin.StepFailed)

	m.report("m1", admin.StepWorkflow, "relay", admin.StepStarted)
	m.report("m1", admin.StepWorkflow, "relay", admin.StepCompleted)
	m.expectStory("m1", "cancelled, attempt, done>")
}
