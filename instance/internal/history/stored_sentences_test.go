package history

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestInterruptedRequestCountsOnlyForTheNextTakeover(t *testing.T) {
	request := record.Journal{Sender: record.Sender{Source: record.Repeats, Fingerprint: "f"}}
	stopped := delivered(t, "stopped", "the service is being handed over; deliver it again", request)

	for previous, want := range map[uint64]int{stopped.Epoch: 1, stopped.Epoch + 1: 0} {
		h, c := inherit(t, 0, stopped)
		h.Observe(election.Event{Type: election.EventMaster, Peer: peerID, Epoch: previous})
		h.Observe(election.Event{Type: election.EventOpened, Epoch: previous + 1})
		h.RecordLeftovers(c)

		if got, _ := h.Newest(); got.InFlight != want {
			t.Errorf("inherited messages after the epoch %d = %d, want %d", previous, got.InFlight, want)
		}
	}
}
