package messages

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// deliverRow delivers a message whose handler has the given result.
func (m *master) deliverRow(ctx context.Context, id string, result error) error {
	return m.profiler.Workflow("rows").Deliver(ctx, id, func(context.Context) error { return result })
}

// deliverFile delivers a message that completes one inner delivery, and then has the given result.
func (m *master) deliverFile(id string, result error) {
	m.deliver(id, func(ctx context.Context) error { return errors.Join(m.deliverRow(ctx, id+"#1", nil), result) })
}

func (m *master) detail(id string) admin.MessageDetail {
	m.t.Helper()
	m.must(m.commitChange(m.t.Context()))
	d, err := m.Show(m.t.Context(), admin.MessageRef{ID: id}, false)
	m.must(err)
	return d
}

func TestPartlyDoneMessageGetsAdviceAndJoinsNoSelection(t *testing.T) {
	for name, end := range map[string]func(*master){
		"a delivery":      func(m *master) { m.deliverFile("day.csv", nil) },
		"a final failure": func(m *master) { m.deliverFile("day.csv", errDeclined) },
		"a cancel":        func(m *master) { m.must(m.cfg.Ledger.Cancel("day.csv")) },
		"acknowledge":     func(m *master) { m.Acknowledge() },
		"acknowledge ID":  func(m *master) { m.acknowledgeOnly("day.csv") },
		"a day":           func(m *master) { m.clockOffset = stuck.LeftoverTime },
	} {
		m := newMaster(t)
		m.deliverFile("day.csv", delivery.ErrUnrecorded)
		m.deliver("untouched.csv", func(ctx context.Context) error { return m.deliverRow(ctx, "down", io.EOF) })
		m.expectNoAdvice("at once")

		m.clockOffset = 2 * stuck.StallTime
		wantOrder(t, m.advice(), "unfinished: ", `"day.csv"`, "is partly done")
		m.takeOver(2)
		wantOrder(t, m.advice(), "unfinished: ", `"day.csv"`, "is partly done")
		m.expectListed(delivery.StateUnfinished)
		m.expectListed(delivery.StateInDoubt)

		end(m)
		m.expectNoAdvice("after " + name)
		m.takeOver(3)
		m.expectNoAdvice("in the term after " + name)
	}
}

// An outbox relay gives each batch a new id, and the next batch has the rows that a failed one has left.
func TestBatchThatFailsByItselfGetsNoAdvice(t *testing.T) {
	m := newMaster(t)
	m.deliverFile("poll-1", io.EOF)

	m.clockOffset = 2 * stuck.StallTime
	m.expectNoAdvice("after an ordinary failure")
}

func TestBatchThatIsCutOffGetsAdviceWhateverItsError(t *testing.T) {
	for name, cutOff := range map[string]func(context.Context, *master){
		"a panic": func(context.Context, *master) { panic("a short row") },
		"a planned stop": func(ctx context.Context, m *master) {
			m.cfg.Ledger.Drain(time.Hour)
			_ = m.deliverRow(ctx, "refused", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMaster(t)
			func() {
				defer func() { _ = recover() }()
				m.deliver("day.csv", func(ctx context.Context) error {
					m.must(m.deliverRow(ctx, "row", nil))
					cutOff(ctx, m)
					return io.EOF
				})
			}()

			m.clockOffset = 2 * stuck.StallTime
			wantOrder(t, m.advice(), "unfinished: ", `"day.csv"`, "is partly done")
		})
	}
}

func TestAdviceAboutLongBatchCountsFromItsLastRow(t *testing.T) {
	now := time.Now()
	for sinceRow, want := range map[time.Duration]int{time.Second: 0, 2 * stuck.StallTime: 1} {
		r := record.New(record.Delivery, "day.csv", "", record.StageActive)
		r.Advanced = now.Add(-sinceRow).UnixMilli()

		report := stuck.Report{}
		report.AddPartlyDone(r.Doubt(now.Add(-time.Hour)), 0, now)
		if got := report.Findings(shell.Target{}).Advice; len(got) != want {
			t.Errorf("%v after the last row the advice is %v, want %d entries", sinceRow, got, want)
		}
	}
}

func TestInterruptedRequestWithDoneRowsGetsAdvice(t *testing.T) {
	m := newMaster(t)
	m.deliverRequest("upload", func(ctx context.Context) error {
		m.must(m.deliverRow(ctx, "row", nil))
		m.takeOver(2)
		return nil
	})

	m.clockOffset = 2 * stuck.StallTime
	wantOrder(t, m.advice(), "unfinished: ", `"upload"`, "is partly done")
	m.acknowledgeOnly("upload")
	m.expectNoAdvice("after acknowledge")
}

func TestDoneMessageKeepsNothingOfItsInnerDeliveries(t *testing.T) {
	m := newMaster(t)
	m.deliver("day.csv", func(ctx context.Context) error {
		_ = m.deliverRow(ctx, "optional", errDeclined)
		return m.deliverRow(ctx, "row", nil)
	})

	f, _ := m.get("day.csv")
	if j := f.Record().Journal; j.Advanced != 0 || j.Rested != 0 || j.FailedInner.ID != "" {
		t.Errorf("the journal is %+v, want no note on inner deliveries", j)
	}
}

func TestCompletedInnerDeliveryIsProgressButNoChange(t *testing.T) {
	const rest = 200 * time.Millisecond
	m := newMaster(t)
	m.deliver("day.csv", func(ctx context.Context) error {
		m.must(m.effect(ctx, "open", nil))
		time.Sleep(rest) // the message has to age
		m.must(m.deliverRow(ctx, "row", nil))

		page := m.List(ctx, admin.MessageQuery{Workflow: "orders", OlderMs: rest.Milliseconds() / 2, Limit: 1})
		if len(page.Messages) != 1 {
			t.Errorf("the filter by age selects %+v, want the file", page.Messages)
		}

		f, _ := m.get("day.csv")
		known, _ := m.classify(&f)
		known.Age = 2 * time.Hour
		for quiet, want := range map[time.Duration]int{time.Minute: 0, time.Hour: 1} {
			if got := stuck.Classify(&known, time.Now().Add(quiet)).Troubles; len(got) != want {
				t.Errorf("%v after the last row the troubles are %v, want %d", quiet, got, want)
			}
		}
		return nil
	})
}

func TestShowAndRetryNameTheFailedInnerMessage(t *testing.T) {
	m := newMaster(t)
	retry := func(id string) admin.Message {
		retried, err := m.Retry(t.Context(), admin.MessageRef{ID: id})
		m.must(err)
		return retried
	}

	for _, result := range []error{errDeclined, nil} { // the second time, the stored error returns
		m.deliver("day.csv", func(ctx context.Context) error { return m.deliverRow(ctx, "row-7", result) })
		wantOrder(t, m.detail("day.csv").Now, `"row-7"`, `"rows"`, "retry that message too")
		if got := retry("day.csv").FailedInner; got != "row-7" {
			t.Errorf("the retry names the inner message %q, want row-7", got)
		}
	}

	retry("row-7")
	if got := m.detail("day.csv").Now; strings.Contains(got, "row-7") {
		t.Errorf("after the row's retry the file has the text %q, want it without the row", got)
	}
}

func TestRowThatNeverBeganSaysSo(t *testing.T) {
	m := newMaster(t)
	group, cancel := context.WithCancelCause(t.Context())
	cancel(errDeclined)

	err := m.profiler.Workflow("rows", profiler.Graceful()).Deliver(group, "row", nil)
	if !strings.HasPrefix(err.Error(), `profiler: the message "row" is not done: declined`) {
		t.Errorf("Deliver returns %q, want the cause without a prefix", err)
	}
	if got, want := m.detail("row").Error, "did not begin: "+err.Error(); got != want {
		t.Errorf("the stored error is %q, want %q", got, want)
	}
	m.expectListed(admin.MessageFailed, "row")
}
