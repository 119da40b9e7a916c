package ledger

import "testing"

func TestStoredLooseEndOfADeclinedOrderIsIgnored(t *testing.T) {
	track := Effect{Name: "track", State: EffectFailed, Unknown: true}
	charge := Effect{Name: "charge", State: EffectPermanent}
	mark := Effect{Name: markName, ID: MarkOf("refund", "").ID, State: EffectCompleted}

	for name, tt := range map[string]struct {
		effects []Effect
		want    bool
	}{
		"an optional effect has failed": {[]Effect{track, charge}, false},
		"the last effect has failed":    {[]Effect{charge, track}, true},
		"the order was undone":          {[]Effect{track, charge, mark}, true},
		"the effect was interrupted":    {[]Effect{{Name: "track", Unknown: true}, charge}, true},
	} {
		r := NewRecord("o-17", "orders", StageFinal)
		r.Loose.Effect = "track"
		r.Effects = tt.effects
		if got := r.HasLooseEnd(); got != tt.want {
			t.Errorf("%s: HasLooseEnd() = %v, want %v", name, got, tt.want)
		}
	}
}
