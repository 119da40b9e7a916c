package record

import "testing"

func TestStoredLooseEndOfADeclinedOrderIsIgnored(t *testing.T) {
	track := Effect{Name: "track", State: EffectFailed, Unknown: true}
	charge := Effect{Name: "charge", State: EffectPermanent}

	for name, tt := range map[string]struct {
		effects []Effect
		undos   []Undo
		want    bool
	}{
		"an optional effect has failed": {[]Effect{track, charge}, nil, false},
		"the last effect has failed":    {[]Effect{charge, track}, nil, true},
		"the order was undone":          {[]Effect{track, charge}, []Undo{{Name: "refund", Order: 2}}, true},
		"the effect was interrupted":    {[]Effect{{Name: "track", Unknown: true}, charge}, nil, true},
	} {
		r := New(Delivery, "o-17", "orders", StageFinal)
		r.Loose.Effect = "track"
		r.Effects = tt.effects
		r.Undos = tt.undos
		if got := r.HasLooseEnd(); got != tt.want {
			t.Errorf("%s: HasLooseEnd() = %v, want %v", name, got, tt.want)
		}
	}
}
