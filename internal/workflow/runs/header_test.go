package runs

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func FuzzPeekHeaderAgreesWithHeaderOf(f *testing.F) {
	f.Add("done", int64(1_800_000_000_000), []byte(`1,"created":5,"state":"failed"}`))
	f.Add("given-up", int64(0), []byte(`1,"state":"`))
	f.Fuzz(func(t *testing.T, state string, created int64, rest []byte) {
		m := codec.Envelope{ID: "flow/w/1", Payload: append([]byte(codec.FlowMark), rest...)}
		_, _, peeked := PeekHeader(&m)
		if _, _, decoded := HeaderOf(&m); decoded && !peeked {
			t.Errorf("%s is not recognised", m.Payload)
		}
		if !slices.Contains(admin.RunStates(), state) {
			return
		}
		m.Payload, _ = json.Marshal(Header{Format: format, State: state, Created: created, Result: []byte("1")})
		m.Payload = m.Payload[:len(m.Payload)-1] // only the quick way can read this
		if gotState, gotCreated, ok := PeekHeader(&m); !ok || gotState != state || gotCreated != created {
			t.Errorf("PeekHeader(%s) = %q, %d; want %q, %d", m.Payload, gotState, gotCreated, state, created)
		}
	})
}
