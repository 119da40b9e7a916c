package record

import (
	"testing"
	"time"
)

func TestDoubtOfAPartNamesTheEffectInsideIt(t *testing.T) {
	part := Effect{Name: "rows", ID: "2", Part: Part{"rows", 2}, IsPart: true, State: EffectFailed}
	ship := Effect{Name: "ship", ID: "rows#2/box/1", Part: Part{"rows", 2}, State: EffectFailed}
	other := Effect{Name: "ship", ID: "rows#21/", Part: Part{"rows", 21}, State: EffectFailed}

	for _, tt := range []struct{ inner, want Effect }{{ship, ship}, {other, part}} {
		r := Record{Key: "day.csv", Workflow: "files", Journal: Journal{Effects: []Effect{part, tt.inner}}}
		if got := r.Doubt(time.Now()); got.Effect != tt.want.Name || got.EffectKey != r.KeyOf(tt.want) {
			t.Errorf("beside %+v the doubt is %+v, want the name and the key of %+v", tt.inner, got, tt.want)
		}
	}
}
