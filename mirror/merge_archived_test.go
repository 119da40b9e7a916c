package mirror

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// The cache asks Merge whether an outcome in the archive is a completion.
func TestMergeTellsAnArchivedCompletionFromAFailure(t *testing.T) {
	for state, want := range map[State]bool{Done: true, Failed: false} {
		run, _ := Message{ID: "flow/w/1", State: state, Payload: []byte(`{"flow":1}`)}.MarshalBinary()
		item, _ := codec.Summarize(run)
		if merged, _ := merge(nil, item.Outcome); item.Outcome == nil || (merged != nil) != want {
			t.Errorf("the outcome %q of the state %v is merged as %q", item.Outcome, state, merged)
		}
	}
}

// The cache looks for a delivery in flight in the archive, where it has its id and not its key.
func TestDeliveryInFlightHasTheHashOfItsID(t *testing.T) {
	r := record.New(record.Delivery, "k", "orders", record.StageActive)
	r.Key = codec.SecondKey("orders", "k")
	var e codec.Envelope
	e.SetRecord(&r, new([]byte))
	value, err := e.MarshalBinary()
	if item, _ := codec.Summarize(value); err != nil || !item.Hash.SameID(archive.HashOf("k", "")) {
		t.Errorf("the item is %+v, with the error %v; want the hash of the id", item, err)
	}
}
