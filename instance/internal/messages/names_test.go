package messages

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

func TestShowFindsAMessageByWhatPeopleKnow(t *testing.T) {
	m := newMaster(t)
	long := strings.Repeat("/", 250)
	const file = "day 1.csv@0123456789abcdef01234567"
	for _, key := range []string{"kh5", "kh55", "q3/T", `"quoted"`, long, "taken"} {
		m.order(delivery.RequestID("ann", key), nil)
	}
	m.order(file, nil)
	m.start("w", "taken")

	for text, want := range map[string]string{
		"kh5":       delivery.RequestID("ann", "kh5"),
		"q3/T":      delivery.RequestID("ann", "q3/T"),
		"quoted":    delivery.RequestID("ann", `"quoted"`),
		long:        delivery.RequestID("ann", long),
		"day 1.csv": file,
		"taken":     "taken", // An id comes before a name.
		"kh":        "",
		"KH5":       "",

		record.Key("orders", file, "", "ship", ""):  file,
		record.Key("orders", file, "", "other", ""): "",
		"w/taken/book#1": "taken",
	} {
		for _, a := range m.both() {
			got, err := a.Show(t.Context(), admin.MessageRef{ID: text}, true)
			if got.ID != want || (admin.KindOf(err) == admin.KindUnknown) != (want == "") {
				t.Errorf("Show(%q) = %q, %v, want %q", text, got.ID, err, want)
			}
		}
	}

	_, err := m.Show(t.Context(), admin.MessageRef{ID: "kh5", Workflow: "other"}, true)
	m.refuses(err, admin.KindUnknown, "kh5")
	if e, _ := errors.AsType[*admin.Error](err); !strings.Contains(e.Mend, "no archived message can be meant") {
		t.Errorf("the hint is %q, want one about the archive", e.Mend)
	}
}

func TestChangeByNameNeedsOneMatch(t *testing.T) {
	m := newMaster(t)
	const first, second = "day.csv@0123456789abcdef01234567", "day.csv@fedcba9876543210fedcba98"
	m.order(first, errors.New("closed"))

	got, err := m.Cancel(t.Context(), admin.MessageRef{ID: "day.csv"})
	if err != nil || got.ID != first || got.State != admin.MessageCancelled {
		t.Fatalf("Cancel = %+v, %v, want the cancelled file", got, err)
	}

	m.order(second, nil)
	_, err = m.Retry(t.Context(), admin.MessageRef{ID: "day.csv"})
	m.refuses(err, admin.KindUsage, first+"  # cancelled")
	m.refuses(err, admin.KindUsage, second+"  # done")
	if state := m.show(first, true).State; state != admin.MessageCancelled {
		t.Errorf("the first file is %s after a refused retry, want it cancelled", state)
	}
}

// The only match may be the request of another caller than the operator means.
func TestChangeOfARequestNeedsItsWholeID(t *testing.T) {
	m := newMaster(t)
	options := httphook.Options{Caller: func(*http.Request) string { return "bob" }}
	chargeOnly := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.must(m.effect(r.Context(), "charge", nil))
		w.WriteHeader(http.StatusBadGateway)
	})
	request := httptest.NewRequest(http.MethodPost, "/", nil)
	request.Header.Set("Idempotency-Key", "1001")
	httphook.Middleware(m.profiler.Workflow("orders"), options)(chargeOnly).ServeHTTP(httptest.NewRecorder(), request)

	id := delivery.RequestID("bob", "1001")
	_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "1001"})
	m.refuses(err, admin.KindUsage, "interlok-ha messages cancel "+id)
	_, err = m.Retry(t.Context(), admin.MessageRef{ID: "1001"})
	m.refuses(err, admin.KindUsage, "interlok-ha messages retry "+id)
	if state := m.show("1001", true).State; state != admin.MessageInFlight {
		t.Errorf("the request is %s after a cancel by its key, want it in flight", state)
	}

	got, err := m.Cancel(t.Context(), admin.MessageRef{ID: id})
	if err != nil || got.State != admin.MessageCancelled {
		t.Errorf("Cancel by the whole id = %+v, %v, want the cancelled request", got, err)
	}
}

func TestChangeThatNeedsTheIDNamesIt(t *testing.T) {
	m := newMaster(t)
	id := delivery.RequestID("ann", "kh5")
	m.order(id, errors.New("closed"))

	_, byEffect := m.Cancel(t.Context(), admin.MessageRef{ID: record.Key("orders", id, "", "ship", "")})
	_, byName := m.AcknowledgeMessages(t.Context(), []string{"kh5"})
	for _, err := range []error{byEffect, byName} {
		if e, ok := errors.AsType[*admin.Error](err); !ok || !strings.Contains(e.Mend, id) {
			t.Errorf("the error is %#v, want a hint with the id %s", err, id)
		}
	}
}

func BenchmarkShowByRequestKey(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			m := newMaster(b, func(c *cache.Config) {
				c.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 2 * n, Eternal: true}}
			})
			program := m.cfg.Ledger.NewSession()
			for i := range n {
				id := delivery.RequestID("ann", fmt.Sprint("o-", i))
				_, err := program.Call(&call.Begin{Delivery: 1, Workflow: "orders", Message: id})
				m.must(err)
				_, err = program.Call(&call.End{Delivery: 1, Outcome: call.Completed})
				m.must(err)
			}
			m.both()

			for i := 0; b.Loop(); i += 7919 { // The prime spreads the lookups over the cache.
				m.show(fmt.Sprint("o-", i%n), true)
			}
		})
	}
}

func TestEarlierWorkflowOfASharedIDIsToldThatItHasCompletedIt(t *testing.T) {
	m := newMaster(t)
	for _, workflow := range []string{"billing", "shipping"} {
		m.report("o-1", admin.StepWorkflow, workflow, admin.StepStarted)
		m.report("o-1", admin.StepWorkflow, workflow, admin.StepCompleted)
	}

	_, err := m.Cancel(t.Context(), admin.MessageRef{ID: "o-1", Workflow: "billing"})
	m.refuses(err, admin.KindUnknown, `"billing" has completed "o-1", and the record now belongs to "shipping"`)

	_, err = m.Cancel(t.Context(), admin.MessageRef{ID: "o-1", Workflow: "audit"})
	m.refuses(err, admin.KindUnknown, `no message "o-1" is known in the workflow "audit"`)
}
