package codec

import (
	"bytes"
	"testing"
)

func TestFlowPayloadAgreesWithTheDecodedMessage(t *testing.T) {
	t.Parallel()
	for _, id := range []string{RunPrefix + "w/1", NotePrefix + "1/w/1", "order"} {
		for _, payload := range []string{FlowMark + "1}\n", "{}", ""} {
			m := Envelope{ID: id, State: InFlight, Workflow: "w", Step: "s", Error: FlowMark, Epoch: 7}
			m.Payload = []byte(payload)
			b, err := m.AppendBinary(nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := FlowPayload(b); (got == nil) != m.IsMessage() || (got != nil && !bytes.Equal(got, m.Payload)) {
				t.Errorf("%s with the payload %q: got %q", id, payload, got)
			}
			for size := range bytes.LastIndex(b, []byte(FlowMark)) + len(FlowMark) {
				if got := FlowPayload(b[:size]); got != nil {
					t.Errorf("%s cut after %d bytes: got %q", id, size, got)
				}
			}
		}
	}
}
