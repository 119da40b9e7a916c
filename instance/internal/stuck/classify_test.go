package stuck

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

func TestStatusNamesDeliveriesThatDoNotGetOn(t *testing.T) {
	now := time.Now()
	long, lately := now.Add(-2*StallTime).UnixMilli(), now.Add(-time.Second).UnixMilli()
	charged := []ledger.Effect{{Name: "charge", State: ledger.EffectCompleted}}
	old := ledger.Journal{Tries: ledger.Tries{Since: long}}
	young := ledger.Journal{Sender: ledger.Sender{Source: ledger.Ordered}, Tries: ledger.Tries{Since: lately}}
	resumed := ledger.Journal{Sender: ledger.Sender{Resumed: true}, Tries: ledger.Tries{Since: long}}
	repeated := ledger.Journal{Sender: ledger.Sender{Source: ledger.Repeats}, Tries: ledger.Tries{Since: long}}
	record := ledger.Journal{Sender: ledger.Sender{Source: ledger.Ordered}, Tries: ledger.Tries{Since: long}}
	halfDone := ledger.Journal{Effects: charged, Tries: ledger.Tries{Since: long}}
	request := ledger.Journal{
		Sender: ledger.Sender{Source: ledger.Repeats, Fingerprint: "f"},
		Tries:  ledger.Tries{Since: long},
	}
	retried := ledger.Journal{Sender: ledger.Sender{Source: ledger.Ordered}, Effects: charged}
	mark := ledger.MarkOf("refund", "")
	refunded := ledger.Journal{Effects: append(charged,
		ledger.Effect{Name: mark.Name, ID: mark.ID, State: ledger.EffectCompleted, Result: mark.Value},
		ledger.Effect{Name: "refund", State: ledger.EffectCompleted})}
	owing := ledger.Journal{Effects: refunded.Effects[:2], Owed: "refund", Tries: ledger.Tries{Since: long}}
	for name, c := range map[string]struct {
		ledger.Journal
		attempts uint32
		age      time.Duration
		runs     bool
		want     string
	}{
		"a record that fails":     {record, 3, 0, false, "problem is blocked"},
		"while it is tried again": {record, 4, 0, true, "problem is blocked"},
		"its first failures":      {young, 3, 0, false, ""},
		"a slow record":           {record, 1, 2 * StallTime, true, "advice hangs"},
		"a slow request":          {old, 1, 2 * StallTime, true, ""},
		"a resumed order": {
			resumed, 3, time.Minute, false, "problem fails",
		},
		"after two switchovers":    {resumed, 3, time.Minute, true, ""},
		"a record after a retry":   {retried, 3, StallTime + 1, false, "advice is half done"},
		"a refunded order":         {refunded, 1, time.Hour, false, "advice has not ended"},
		"a refund that fails":      {owing, 2, time.Second, false, "problem owes an undo"},
		"a refund that is retried": {owing, 2, time.Second, true, "problem owes an undo"},
		"a charged order":          {halfDone, 3, time.Hour, false, "advice is half done"},
		"just after its failure":   {halfDone, 2, time.Second, false, ""},
		"a source that repeats":    {halfDone, 3, time.Second, false, "advice fails"},
		"three quick deliveries":   {old, 3, 2*StallTime - time.Second, false, ""},
		"a repeated request":       {request, 3, time.Second, false, "advice fails"},
		"a message of NATS":        {repeated, 4, 0, true, "problem fails"},
		"an order without effect":  {old, 3, time.Hour, false, ""},
	} {
		r := ledger.Record{Key: "o-17", Workflow: "orders", Attempts: c.attempts, Error: "no", Journal: c.Journal}
		r.Delivered, r.Age = true, c.age
		s := Report{}
		for _, trouble := range Classify(&Message{Record: r, InFlight: true, Runs: c.runs}, now).Troubles {
			s.Add(trouble)
		}
		got := ""
		for _, p := range s.Findings(first).Problems {
			got += "problem" + strings.TrimPrefix(p.Of, "orders")
		}
		for _, a := range s.Findings(first).Advice {
			got += "advice" + strings.TrimPrefix(a.Of, "orders")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
