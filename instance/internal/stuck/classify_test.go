package stuck

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestStatusNamesDeliveriesThatDoNotGetOn(t *testing.T) {
	now := time.Now()
	long, lately := now.Add(-2*StallTime).UnixMilli(), now.Add(-time.Second).UnixMilli()
	charged := []record.Effect{{Name: "charge", State: record.EffectCompleted}}
	old := record.Journal{Tries: record.Tries{Since: long}}
	young := record.Journal{Sender: record.Sender{Source: record.Ordered}, Tries: record.Tries{Since: lately}}
	resumed := record.Journal{Sender: record.Sender{Resumed: true}, Tries: record.Tries{Since: long}}
	repeated := record.Journal{Sender: record.Sender{Source: record.Repeats}, Tries: record.Tries{Since: long}}
	ordered := record.Journal{Sender: record.Sender{Source: record.Ordered}, Tries: record.Tries{Since: long}}
	firstIsOpen := &record.Checkpoint{Name: "send", Last: 1, Open: []record.OpenPart{{1}}}
	noPartDone := record.Journal{Checkpoints: []*record.Checkpoint{firstIsOpen}}
	onePartDone := record.Journal{Checkpoints: []*record.Checkpoint{{Name: "send", Last: 1}}}
	halfDone := record.Journal{Effects: charged, Tries: record.Tries{Since: long}}
	request := record.Journal{
		Sender: record.Sender{Source: record.Repeats, Fingerprint: "f"},
		Tries:  record.Tries{Since: long},
	}
	retried := record.Journal{Sender: record.Sender{Source: record.Ordered}, Effects: charged}
	refund := []record.Undo{{Name: "refund"}}
	refunded := record.Journal{Undos: refund}
	refunded.Effects = append(charged, record.Effect{Name: "refund", State: record.EffectCompleted})
	owing := record.Journal{Effects: charged, Undos: refund, Owed: "refund", Tries: record.Tries{Since: long}}
	for name, c := range map[string]struct {
		record.Journal
		attempts uint32
		age      time.Duration
		runs     bool
		want     string
	}{
		"a record that fails":     {ordered, 3, 0, false, "problem is blocked"},
		"while it is tried again": {ordered, 4, 0, true, "problem is blocked"},
		"its first failures":      {young, 3, 0, false, ""},
		"a slow record":           {ordered, 1, 2 * StallTime, true, "advice hangs"},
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
		"no part done":             {noPartDone, 1, time.Hour, false, "advice has unfinished parts"},
		"one part done":            {onePartDone, 1, time.Hour, false, "advice is half done"},
		"just after its failure":   {halfDone, 2, time.Second, false, ""},
		"a source that repeats":    {halfDone, 3, time.Second, false, "advice fails"},
		"three quick deliveries":   {old, 3, 2*StallTime - time.Second, false, ""},
		"a repeated request":       {request, 3, time.Second, false, "advice fails"},
		"a message of NATS":        {repeated, 4, 0, true, "problem fails"},
		"an order without effect":  {old, 3, time.Hour, false, ""},
	} {
		r := record.Record{Key: "o-17", Workflow: "orders", Attempts: c.attempts, Error: "no", Journal: c.Journal}
		r.Age = c.age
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

func TestStatusQuotesTheErrorThatBlocksAPartition(t *testing.T) {
	m := messageAt("orders/3/4711", record.StageFailed)
	m.InFlight = true
	m.Source = record.Ordered
	m.Attempts = StallTries
	m.Since = exampleTime.Add(-2 * StallTime).UnixMilli()
	m.Error = "the topic is closed"

	status, _ := screensOf(m)
	const want = `blocks its Kafka partition with the error "the topic is closed".`
	if len(status) != 1 || !strings.Contains(status[0].Text, want) {
		t.Errorf("the status has %+v, want one finding with %s", status, want)
	}
}
