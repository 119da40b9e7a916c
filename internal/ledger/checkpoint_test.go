package ledger

import (
	"encoding/json"
	"math"
	"testing"
)

func TestCheckpointIsEncodedAsByPackageJSON(t *testing.T) {
	for _, p := range []Checkpoint{
		{Name: "post", Last: 1, Open: []OpenPart{}},
		{Name: "<\"é\n", Last: 9, Sum: 5, Open: []OpenPart{{2, 0}, {9, math.MaxUint64}}, Repeated: 3, Ended: true},
	} {
		want, _ := json.Marshal(p)
		if got := p.encode(); string(got) != string(want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
