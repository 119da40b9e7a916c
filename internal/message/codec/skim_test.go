package codec

import (
	"reflect"
	"testing"
)

// everyField returns a message that has each field of an envelope.
func everyField() Envelope {
	list := []string{"a", "b"}
	return Envelope{
		ID: "o-1", Workflow: "orders", Step: "ship", State: Failed, Attempts: 300, Started: -5, Error: "down",
		Payload: []byte(FlowMark), Epoch: 7, Begun: 9, Steps: []Step{{Name: "jms", Order: 200}}, Instance: "a",
		Digests: list, DoneBy: list, Repeated: list, Parcels: list,
		Stamp: "s", Repeats: true, FailedStep: "jms", PartOf: "o",
		Private: Private{
			doubtOf: "bill", stranded: true, labelsDropped: true,
			journal: []byte("journal"), story: []byte{}, trace: []byte("trace"),
		},
	}
}

func TestSkimAgreesWithDecode(t *testing.T) {
	full, err := everyField().MarshalBinary()
	must(t, err)

	var values [][]byte
	for size := range len(full) { // The last byte is a flag that skim does not read.
		values = append(values, full[:size+1])
	}
	for _, v := range pinnedValues(t) {
		values = append(values, v.Value)
	}

	skimmed := func(m *Envelope) []any {
		return []any{m.State, m.Attempts, m.Started, m.Repeats, m.stranded, m.journal, m.story, m.trace}
	}
	for _, value := range values {
		var got Envelope
		ok := got.skim(value)
		want, err := Decode(value)
		if isMessage := err == nil && want.IsMessage(); ok != isMessage {
			t.Errorf("skim(%q) = %v, want %v", value, ok, isMessage)
		} else if ok && !reflect.DeepEqual(skimmed(&got), skimmed(&want)) {
			t.Errorf("skim(%q) reads %v, want %v", value, skimmed(&got), skimmed(&want))
		}
	}
}

func BenchmarkDetailSize(b *testing.B) {
	order := Envelope{ID: "order-123456", Workflow: "orders", Step: "ship", State: Done, Attempts: 1, Instance: "a"}
	order.Started = 1_800_000_000_000
	order.journal = make([]byte, 40)
	order.trace = make([]byte, 20)
	value, _ := order.MarshalBinary()

	for b.Loop() {
		DetailSize(value)
	}
}
