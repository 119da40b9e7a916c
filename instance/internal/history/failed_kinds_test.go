package history

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
)

func TestRunsAndPlainMessagesAreInheritedDespiteAnError(t *testing.T) {
	request := ledger.Journal{Sender: ledger.Sender{Source: ledger.Repeats, Fingerprint: "f"}}
	run := delivered(t, mirror.RunPrefix+"1", "status 502", request)
	run.Payload = []byte(mirror.FlowMark)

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
