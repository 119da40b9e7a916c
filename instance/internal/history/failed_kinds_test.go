package history

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/mirror"
)

func TestRunsAndPlainMessagesAreInheritedDespiteAnError(t *testing.T) {
	request := record.Journal{Sender: record.Sender{Source: record.Repeats, Fingerprint: "f"}}
	run := delivered(t, codec.RunPrefix+"1", "status 502", request)
	run.Payload = []byte(codec.FlowMark)

	for _, m := range []mirror.Message{run, {ID: "plain", State: mirror.InFlight, Error: "status 502"}} {
		value, err := m.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		if hadFailed(value, 3) {
			t.Errorf("%s counts as an earlier failure, want it to be inherited", m.ID)
		}
	}
}
