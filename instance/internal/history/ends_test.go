package history

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func TestEndOfTerm(t *testing.T) {
	at := func(second int64) *admin.Time { return &admin.Time{Time: time.Unix(second, 0)} }
	h := new(History)
	h.Terms = []admin.Term{
		{Instance: "a", Epoch: 1, To: at(10), Cause: admin.CauseCrash},
		{Instance: "b", Epoch: 2, To: at(20), Cause: admin.CauseEpoch},
		{Instance: "b", Epoch: 3, To: at(30), Cause: admin.CauseSilence},
		{Instance: "a", Epoch: 4, To: at(40), Cause: admin.CauseEpoch},
		{Instance: "a", Epoch: 5},
	}
	want := func(instance string, epoch uint64, want codec.TermEnd) {
		t.Helper()
		if got, isKnown := h.EndOfTerm(instance, epoch); got != want || !isKnown {
			t.Errorf("the epoch %d of %s ends %+v (known: %v), want %+v", epoch, instance, got, isKnown, want)
		}
	}

	want("a", 1, codec.TermEnd{At: at(10).Time})
	want("b", 2, codec.TermEnd{At: at(30).Time, IsLatest: true})
	want("a", 4, codec.TermEnd{})
	if _, isKnown := h.EndOfTerm("b", 1); isKnown {
		t.Error("a term that the history lacks is known")
	}

	// This instance has won the next election, and has not recorded its term yet.
	h.Won = 6
	h.wonAt = at(50).Time
	want("a", 4, codec.TermEnd{At: at(50).Time, IsLatest: true})
	want("b", 3, codec.TermEnd{At: at(30).Time})
}
