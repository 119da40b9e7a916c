package messages

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestOnlyADeepSearchFindsKeysAndErrorsOfEffects(t *testing.T) {
	m, long := newMaster(t), strings.Repeat("A/", 20)+strings.Repeat("/", 200)
	m.order("q3%2FT+w==@1f", nil)
	m.order(delivery.EscapeKey(long)+"@1f", nil)
	m.order("refunded", profiler.Permanent(errors.New(strings.Repeat(".", 500)+"Declined")))
	m.order("retried", errors.New("connection refused"))
	m.order("retried", nil)
	m.start("w", "a/ü")
	task, large := <-m.work(), []byte(`"`+strings.Repeat("secret", 1000)+`"`)
	m.step(task, "book#1", flowapi.Report{Op: flowapi.OpFail, Error: `no "seat"`, Permanent: true})
	m.step(task, "pay#1", flowapi.Report{Op: flowapi.OpComplete, Result: large})
	key := record.Key("orders", "refunded", "", "refund", "")
	for text, want := range map[string]string{
		"q3/T+w==":           "q3%2FT+w==@1f",
		long:                 delivery.EscapeKey(long) + "@1f",
		key:                  "refunded",
		strings.ToUpper(key): "refunded",
		"declined":           "refunded",
		"Refused":            "retried",
		"status 502":         "retried",
		"w/a/ü/book#1":       "a/ü",
		"/w/a/%C3%BC/book#1": "a/ü",
		`no "seat"`:          "a/ü",
		"w/a/book#1":         "",
		"w/a/ü/other":        "",
		"secret":             "",
	} {
		for _, a := range m.both() {
			q, got := admin.MessageQuery{Search: text, Limit: 10}, ""
			if p := a.List(t.Context(), q); p.Matches > 0 {
				t.Errorf("the plain search for %s finds %+v", text, p.Messages)
			}
			q.Deep = true
			for _, d := range a.List(t.Context(), q).Messages {
				got += d.ID
			}
			if got != want {
				t.Errorf("the search for %s finds %q, want %q", text, got, want)
			}
		}
	}
}

// BenchmarkKeySearch searches for the key of an effect among 100,000 orders, while one caller delivers more.
func BenchmarkKeySearch(b *testing.B) {
	m := newMaster(b, keeping(1_000_000))
	m.order("o", nil)
	f, _ := m.get("o")
	for n := range 100_000 {
		f.ID = fmt.Sprint("o-", n)
		value, _ := f.MarshalBinary()
		m.must(m.entries.Put(b.Context(), f.ID, value))
	}
	m.both()
	var stop atomic.Bool
	var caller sync.WaitGroup
	var took []time.Duration
	caller.Go(func() {
		for ; !stop.Load(); time.Sleep(time.Millisecond) {
			began := time.Now()
			m.order(fmt.Sprint("new-", len(took)), nil)
			took = append(took, time.Since(began))
		}
	})
	q := admin.MessageQuery{Search: record.Key("orders", "o-77", "", "ship", ""), Deep: true, Limit: 100}
	for b.Loop() {
		if p := m.List(b.Context(), q); p.Matches != 1 {
			b.Errorf("%d orders were found", p.Matches)
		}
	}
	stop.Store(true)
	caller.Wait()
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-delivery-ms")
	b.ReportMetric(took[len(took)-1].Seconds()*1000, "longest-delivery-ms")
}
