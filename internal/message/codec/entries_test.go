package codec

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestCheckpointIsDecodedAsItWasEncoded(t *testing.T) {
	for _, p := range []record.Checkpoint{
		{Name: "post", Last: 1, Open: []record.OpenPart{}},
		{
			Name: "<\"é\n", Last: 9, Sum: 5, Repeated: 3, Ended: true,
			Open: []record.OpenPart{{2, 0, 7}, {9, math.MaxUint64}},
		},
	} {
		if got, err := ParseCheckpoint(encodeCheckpoint(&p)); err != nil || !reflect.DeepEqual(*got, p) {
			t.Errorf("%s is decoded as %+v with the error %v, want %+v", encodeCheckpoint(&p), got, err, p)
		}
	}
}

func TestUndosAndCheckpointsKeepTheirPlaces(t *testing.T) {
	undo := NewUndo("refund", "")
	undo.Order = 5
	r := record.New(record.Delivery, "o-17", "orders", record.StageActive)
	r.Effects = []record.Effect{{Name: "charge"}, {Name: "post", ID: "1", Order: 2}, {Name: "refund", Order: 8}}
	r.Undos = []record.Undo{undo}
	r.Checkpoints = []*record.Checkpoint{{Name: "post", Key: CheckpointKey("post"), Order: 3, Unreadable: []byte("{")}}

	got := Load("o-17", encode(t, &r))
	places := fmt.Sprint(got.Effects[1].Order, got.Checkpoints[0].Order, got.Undos[0].Order, got.Effects[2].Order)
	if places != "1 2 3 4" || got.Entries() != 5 {
		t.Errorf("%d entries come back at the places %s, want 5 at 1 2 3 4", got.Entries(), places)
	}
	if got.OwedUndo() != "refund" || string(got.Checkpoints[0].Unreadable) != "{" {
		t.Errorf("the journal is %+v, want an owed refund and the unreadable checkpoint", got.Journal)
	}
}
