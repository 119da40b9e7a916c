package messages

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
)

func TestStatusNamesDeliveriesThatDoNotGetOn(t *testing.T) {
	now := time.Now()
	long, lately := now.Add(-2*stallTime).UnixMilli(), now.Add(-time.Second).UnixMilli()
	charged := ledger.Journal{Effects: []ledger.Effect{{Name: "charge", State: ledger.EffectCompleted}}, Since: long}
	record, resumed := ledger.Journal{Source: ledger.Ordered, Since: long}, ledger.Journal{Resumed: true, Since: long}
	for name, c := range map[string]struct {
		ledger.Journal
		failure string
		age     time.Duration
		runs    bool
		want    string
	}{
		"a record that fails":     {record, "no", 0, false, "problem is blocked"},
		"while it is tried again": {record, "no", 0, true, "problem is blocked"},
		"its first failures":      {ledger.Journal{Source: ledger.Ordered, Since: lately}, "no", 0, false, ""},
		"a slow record":           {record, "", 2 * stallTime, true, "advice hangs"},
		"a slow request":          {ledger.Journal{Since: long}, "", 2 * stallTime, true, ""},
		"a resumed order":         {resumed, "no", time.Minute, false, "problem fails"},
		"a charged order":         {charged, "no", time.Hour, false, "advice is half done"},
		"just after its failure":  {charged, "no", time.Second, false, ""},
		"an order without effect": {ledger.Journal{Since: long}, "no", time.Hour, false, ""},
	} {
		s := stalls{}
		r := &ledger.Record{Key: "o-17", Workflow: "orders", Error: c.failure, Journal: c.Journal}
		s.observe(r, c.age, c.runs, now)
		got := ""
		for _, p := range s.findings().Problems {
			got += "problem" + strings.TrimPrefix(p.Of, "orders")
		}
		for _, a := range s.findings().Advice {
			got += "advice" + strings.TrimPrefix(a.Of, "orders")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
