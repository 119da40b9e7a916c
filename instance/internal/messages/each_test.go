package messages

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/stuck"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

// splitFile is a file of three rows. Reading the second one gives the error second.
type splitFile struct {
	second error
	posted []int
}

func (f *splitFile) handle(ctx context.Context) error {
	rows := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(2, f.second) && yield(3, nil) }
	return profiler.Each(ctx, "post", rows, 1, func(_ context.Context, _ string, row int) error {
		f.posted = append(f.posted, row)
		return nil
	})
}

func tenEntries(cfg *cache.Config) {
	cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 10, Eternal: true}}
}

// evictEnded completes enough orders to evict the other ended messages from a cache with tenEntries.
func (m *master) evictEnded() {
	for i := range 30 {
		m.charge(fmt.Sprint("filler-", i), nil)
	}
}

// expectCorrection retries a splitFile whose second row was rejected, and checks that only that row runs.
func (m *master) expectCorrection(id string) {
	m.t.Helper()
	_, err := m.Retry(m.t.Context(), admin.MessageRef{ID: id})
	m.must(err)

	var corrected splitFile
	m.deliver(id, corrected.handle)
	if state := m.show(id, false).State; state != admin.MessageDone || !slices.Equal(corrected.posted, []int{2}) {
		m.t.Errorf("%s is %s after posting the rows %v, want it done after only row 2", id, state, corrected.posted)
	}
}

func TestFailedFileKeepsItsCheckpointUntilARetryOrACancel(t *testing.T) {
	m := newMaster(t, tenEntries)
	file := splitFile{second: errDeclined}
	m.deliver("a.csv", file.handle)
	m.deliver("b.csv", file.handle)
	m.evictEnded()
	m.takeOver(2)
	m.Acknowledge()
	m.clockOffset = 7 * stuck.LeftoverTime

	wantOrder(t, m.advice(), "unfinished: ", "1 of 2 such", "keeps its progress", "messages retry")
	m.expectListed(admin.MessageFailed, "a.csv", "b.csv")
	m.expectListed(delivery.StateUnfinished, "a.csv", "b.csv")
	if problems := m.sweep().Problems; len(problems) > 0 {
		t.Errorf("the problems are %v, want none", problems)
	}

	d := m.show("a.csv", false)
	wantOrder(t, fmt.Sprintln(d.Todo, d.Parts, d.Effects, findings.Whole(d.Findings...)),
		"retry 2 done, 0 open, 1 rejected, 0 repeated [{post 2 ", "declined}]", "keeps its progress")

	m.expectCorrection("a.csv")
	_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "b.csv"})
	m.must(err)
	m.expectNoAdvice("after the retry and the cancel")
	m.expectListed(admin.MessageInFlight)
}

func TestFailedFileBeyondTheLimitIsReportedAndArchived(t *testing.T) {
	t.Parallel()
	m := newMaster(t, tenEntries)
	file := splitFile{second: errDeclined}
	for i := range ledger.MaxKept {
		m.deliver(fmt.Sprint(i), file.handle)
	}

	m.takeOver(2)
	_ = m.profiler.Workflow("orders", profiler.Remember(time.Hour)).Deliver(t.Context(), "late", file.handle)
	m.takeOver(3)
	wantOrder(t, m.advice(), "1 of 100 such", `"late"`, "may lose its progress")

	m.evictEnded()
	if d := m.show("late", false); !d.Archived || d.Parts == nil {
		t.Errorf("the file is %+v, want it archived with its parts", d)
	}
	m.expectCorrection("late")
}

func TestOnlyARequestWithPartsIsGivenUpAfterADay(t *testing.T) {
	m := newMaster(t)
	file := splitFile{second: io.ErrUnexpectedEOF}
	m.deliver("file", file.handle)
	request := delivery.WithExchange(t.Context(), &delivery.Exchange{Fingerprint: "body"})
	_ = m.profiler.Workflow("orders").Deliver(request, "request", file.handle)

	m.clockOffset = stuck.LeftoverTime + time.Hour
	wantOrder(t, m.advice(), "half done")
	m.must(m.commitChange(t.Context()))
	m.expectListed(admin.MessageInFlight, "file")
	m.expectListed(admin.MessageFailed, "request")
}

func TestGivenUpMessageStaysAProblemAndNamesItsWayBack(t *testing.T) {
	m := newMaster(t)
	orders := m.profiler.Workflow("orders", profiler.Attempts(1))
	for source, ctx := range map[string]context.Context{
		"Kafka":  delivery.WithExchange(t.Context(), &delivery.Exchange{Ordered: true}),
		"NATS":   delivery.WithExchange(t.Context(), &delivery.Exchange{Last: true}),
		"Resume": t.Context(),
	} {
		_ = orders.Deliver(ctx, source, func(context.Context) error { return io.EOF })
		wayBack := map[string]string{"Kafka": "Kafka partition", "NATS": "NATS", "Resume": "with the same id"}
		advice := findings.Whole(m.show(source, false).Findings...)
		wantOrder(t, advice, "messages retry --workflow orders "+source, wayBack[source])
	}

	m.clockOffset = 7 * stuck.LeftoverTime
	m.expectNoAdvice("beside the problem")
	wantOrder(t, fmt.Sprint(m.sweep().Problems), "was given up (1 of 3 such", "messages retry")
	m.expectListed(admin.MessageGivenUp, "Kafka", "NATS", "Resume")
}

func TestOnlyCopyIsSetAsideBeyondTheLimit(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	file := splitFile{second: errDeclined}
	for i := range ledger.MaxKept {
		m.deliver(fmt.Sprint(i), file.handle)
	}

	for source, x := range map[string]*delivery.Exchange{
		"work queue": {},
		"limits":     {Retained: true},
		"Kafka":      {Ordered: true},
	} {
		_ = m.profiler.Workflow("orders").Deliver(delivery.WithExchange(t.Context(), x), source, file.handle)
		if want := source == "work queue"; x.SetAside != want {
			t.Errorf("%s: SetAside is %v, want %v", source, x.SetAside, want)
		}
	}
	m.expectCorrection("work queue")
}

func TestOnlyACorrectedRetryAcceptsAnotherItemForAnInterruptedPart(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Ledger.NewSession()
	program.Post(&call.Begin{Workflow: "orders", Message: "a.csv"})
	program.Post(&call.Each{Name: "post"})
	program.Post(&call.Effect{Name: "post", ID: "1", Digest: 7})
	program.Close()

	for _, corrected := range []bool{false, true} {
		m.must(m.cfg.Ledger.Cancel("a.csv"))
		_, err := m.Retry(t.Context(), admin.MessageRef{ID: "a.csv", Corrected: corrected})
		m.must(err)

		m.deliver("a.csv", new(splitFile).handle)
		if isDone := m.show("a.csv", false).State == admin.MessageDone; isDone != corrected {
			t.Errorf("after a retry with Corrected = %v, done = %v, want the same", corrected, isDone)
		}
	}
}
