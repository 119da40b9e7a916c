package ledger

import (
	"math"
	"reflect"
	"testing"
)

func TestCheckpointIsDecodedAsItWasEncoded(t *testing.T) {
	for _, p := range []Checkpoint{
		{Name: "post", Last: 1, Open: []OpenPart{}},
		{Name: "<\"é\n", Last: 9, Sum: 5, Open: []OpenPart{{2, 0, 7}, {9, math.MaxUint64}}, Repeated: 3, Ended: true},
	} {
		if got, err := ParseCheckpoint(p.encode()); err != nil || !reflect.DeepEqual(*got, p) {
			t.Errorf("%s is decoded as %+v with the error %v, want %+v", p.encode(), got, err, p)
		}
	}
}
