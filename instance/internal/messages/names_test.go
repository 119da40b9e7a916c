package messages

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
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

func TestChangeByKeyNeedsOneMatch(t *testing.T) {
	m := newMaster(t)
	ofAnn := delivery.RequestID("ann", "kh5")
	ofBob := delivery.RequestID("bob", "kh5")
	m.order(ofAnn, errors.New("closed"))

	got, err := m.Cancel(t.Context(), admin.MessageRef{ID: "kh5"})
	if err != nil || got.ID != ofAnn || got.State != admin.MessageCancelled {
		t.Fatalf("Cancel = %+v, %v, want the cancelled order of ann", got, err)
	}

	m.order(ofBob, nil)
	_, err = m.Retry(t.Context(), admin.MessageRef{ID: "kh5"})
	m.refuses(err, admin.KindUsage, ofAnn+"  cancelled")
	m.refuses(err, admin.KindUsage, ofBob+"  done")
	if state := m.show(ofAnn, true).State; state != admin.MessageCancelled {
		t.Errorf("the order of ann is %s after a refused retry, want it cancelled", state)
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
