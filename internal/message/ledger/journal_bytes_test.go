package ledger

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

var lines = map[string]*Call{
	"lease\t0\t\t\"\"\t\"\"\t\"\"\t\"\"\t0\t": {Op: OpLease},
	"circling\t0\t\t\"rows\"\t\"r-1\"\t\"poison\"\t\"\"\t1000\t": {
		Op: OpCircling, Workflow: "rows", Message: "r-1", Error: "poison", Took: time.Millisecond,
	},
	"inner\t7\tpermanent\t\"rows\"\t\"r-1\"\t\"\"\t\"\"\t0\t": {
		Op: OpInner, Delivery: 7, Mode: Permanent, Workflow: "rows", Message: "r-1",
	},
	"invalid\t0\t\t\"rows\"\t\"\"\t\"why\"\t\"\"\t0\t": {Op: OpInvalid, Workflow: "rows", Error: "why"},
	"mistake\t0\tnested-write\t\"rows\"\t\"r-1\"\t\"/out/a\"\t\"copy\"\t0\t": {
		Op: OpMistake, Mode: NestedWrite, Workflow: "rows", Message: "r-1", Error: "/out/a", Effect: "copy",
	},
	"reported\t2\t\t\"rows\"\t\"\"\t\"\"\t\"\"\t0\t": {Op: OpReported, Delivery: 2, Workflow: "rows"},
	"failed-files\t2\t\t\"rows\"\t\"r-1\"\t\"\"\t\"3\"\t1000\t": {
		Op: OpFailedFiles, Delivery: 2, Workflow: "rows", Message: "r-1", Count: 3, Lasted: time.Millisecond,
	},
	"end\t7\tfailed\t\"(exhausted)\"\t\"refund\"\t\"\"\t\"\"\t0\t": {
		Op: OpEnd, Delivery: 7, Mode: Failed, Exhausted: true, Owed: "refund",
	},
	"end\t7\tcompleted\t\"(inner delivery)\"\t\"\"\t\"\"\t\"\"\t0\t": {
		Op: OpEnd, Delivery: 7, Mode: Completed, Incomplete: true,
	},
	"effect-end\t7\tcompleted\t\"ship\"\t\"1\"\t\"(inner delivery)\"\t\"\"\t0\t": {
		Op: OpEffectEnd, Delivery: 7, Mode: Completed, Effect: "ship", EffectID: "1", Incomplete: true,
	},
	"effect-end\t7\tunknown\t\"list\"\t\"\"\t\"large\"\t\"\"\t0\t": {
		Op: OpEffectEnd, Delivery: 7, Mode: Unknown, Effect: "list", Error: "large",
	},
	"step\t7\tservice\t\"check\"\t\"3\"\t\"\"\t\"\"\t0\t": {
		Op: OpStep, Delivery: 7, Mode: "service", Step: "check", Run: "3",
	},
	"source\t2\treading\t\"orders\"\t\"k:9092\"\t\"a\"\t\"60\"\t1000\t": {
		Op: OpSource, Delivery: 2, Mode: Reading, Workflow: "orders", Brokers: "k:9092",
		Advice: "a", Redelivery: time.Minute, Lasted: time.Millisecond,
	},
	"source\t2\treading\t\"feeds\"\t\"file:///f\"\t\"\"\t\"0\"\t0\teyJyZW1lZHkiOiIiLCJ3YWl0aW5nIjoxMn0=": {
		Op: OpSource, Delivery: 2, Mode: Reading, Workflow: "feeds", Brokers: "file:///f", Count: 12,
	},
	"begin\t7\tordered\t\"orders\"\t\"o\\t17\"\t\"fp\"\t\"17\"\t0\t": {
		Op: OpBegin, Delivery: 7, Mode: Ordered, Workflow: "orders", Message: "o\t17", Fingerprint: "fp", Stamp: "17",
	},
	"effect-end\t7\tcompleted\t\"ship\"\t\"\"\t\"\"\t\"\"\t600\tWzFd": {
		Op: OpEffectEnd, Delivery: 7, Mode: Completed, Effect: "ship",
		Took: 600 * time.Microsecond, Result: []byte("[1]"),
	},
	"end\t7\tpermanent\t\"\"\t\"\"\t\"no\"\t\"\"\t0\teyJjdXQiOnRydWV9": {
		Op: OpEnd, Delivery: 7, Mode: Permanent, Error: "no", Reply: delivery.Reply{Cut: true},
	},
}

func TestCallsKeepTheirLines(t *testing.T) {
	for line, want := range lines {
		if got := want.AppendLine(nil); string(got) != line {
			t.Errorf("got %q, want %q", got, line)
		}
		if got, err := ParseLine([]byte(line)); err != nil || !reflect.DeepEqual(&got, want) {
			t.Errorf("%q: got %+v, %v", line, got, err)
		}
	}
}

func TestBadCallsNameTheirError(t *testing.T) {
	for want, c := range map[string]*Call{
		"is unknown":     {Op: "undo"},
		"must be one of": {Op: OpEnd},
		"needs a name":   {Op: OpEffect},
		"needs an id":    {Op: OpBegin, Workflow: "orders"},
		"this id 700":    {Op: OpBegin, Workflow: "orders", Message: strings.Repeat("x", 701)},
		"the JSON of":    {Op: OpEffectEnd, Mode: Completed, Result: []byte("{")},
	} {
		if _, err := ParseLine(c.AppendLine(nil)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func FuzzLine(f *testing.F) {
	for line := range lines {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		c, err := ParseLine(line)
		if err != nil {
			return
		}
		first := c.AppendLine(nil)
		if again, err := ParseLine(first); err != nil || string(again.AppendLine(nil)) != string(first) {
			t.Errorf("%q became %+v, %v", first, again, err)
		}
	})
}
