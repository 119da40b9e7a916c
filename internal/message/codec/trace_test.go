package codec

import (
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// storedTrace is the trace of tracedRecord.
const storedTrace = "\x57order\x0242" + "\x13" + "\x14\xcf\x0f\x05" + "\x03" +
	"\x59check\xda\x0f\xac\x02" + "\x4arows\x017\x00\x01" + "\x00\x01\x00"

// tracedRecord returns a delivery whose second attempt has begun 1 ms after the epoch.
func tracedRecord() *record.Record {
	r := record.New(record.Delivery, "o-1", "orders", record.StageActive)
	r.Attempts = 2
	r.Step = "ship"
	r.Effects = []record.Effect{{Name: "charge", ID: "card"}}
	r.Trace.Labels = []record.Label{{Name: "order", Value: "42"}}
	r.Trace.Timings = []record.Timing{
		{Name: "charge", ID: "card", Outcome: record.Failed, Began: 0, Took: 5, Attempt: 1},
		{Name: "check", Outcome: record.Completed, Began: 1010, Took: 300, Attempt: 2},
		{Name: "rows", ID: "7", Outcome: record.Completed, Began: 1310, Took: 1, Attempt: 2},
		{Name: "ship", Began: 1310, Attempt: 2},
	}
	return &r
}

func TestBytesOfATrace(t *testing.T) {
	r := tracedRecord()
	m := Envelope{Started: 1}
	m.SetRecord(r, new([]byte))
	if string(m.trace) != storedTrace {
		t.Errorf("the trace is %q, want %q", m.trace, storedTrace)
	}

	value, err := m.MarshalBinary()
	if got := Load("o-1", value).Trace; err != nil || !reflect.DeepEqual(got, r.Trace) {
		t.Errorf("the trace is read as %+v, %v, want %+v", got, err, r.Trace)
	}
	if !m.HasLabel(record.Label{Name: "order", Value: "42"}) || m.HasLabel(record.Label{Name: "order", Value: "4"}) {
		t.Error("HasLabel does not select exactly the stored label")
	}
}

func FuzzTrace(f *testing.F) {
	f.Add([]byte(storedTrace))
	f.Add([]byte(storedTrace[:17]))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := Envelope{Private: Private{trace: b}}
		if got := len(m.Trace(tracedRecord().Effects).Timings); got > record.MaxTimings {
			t.Errorf("the trace has %d steps, want at most %d", got, record.MaxTimings)
		}
	})
}

func TestMarkOfDroppedLabelsTakesOneByteAndOutlastsAWrite(t *testing.T) {
	stripped := func(r *record.Record) []byte {
		var m Envelope
		m.SetRecord(r, new([]byte))
		m.DropTrace()
		value, err := m.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}

	r := tracedRecord()
	marked := stripped(r)
	r.Trace.Labels = nil
	if want := append(stripped(r), "\x0c"...); string(marked) != string(want) {
		t.Errorf("a message without its labels is %q, want %q", marked, want)
	}

	r.Trace = Load("o-1", marked).Trace.Clone()
	if again := stripped(r); string(again) != string(marked) {
		t.Errorf("the next write stores %q, want %q", again, marked)
	}
}
