package history

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// termOfB returns a term of the master b between two times in seconds. It is open if to is 0.
func termOfB(epoch uint64, from, to int64, cause string) admin.Term {
	term := admin.Term{Instance: "b", ID: "b1", Epoch: epoch, From: admin.Time{Time: time.Unix(from, 0)}, Cause: cause}
	if to > 0 {
		term.To = &admin.Time{Time: time.Unix(to, 0)}
	}
	return term
}

func seenBy(name string, terms ...admin.Term) admin.History {
	return admin.History{Instance: name, Terms: terms}
}

func TestMoreReliableEndWinsOverALaterOne(t *testing.T) {
	for _, c := range []struct{ better, betterCause, worse, worseCause string }{
		{"b", "drain", "a", "drain"},
		{"a", admin.CauseCrash, "b", admin.CauseCrash},
		{"a", admin.CauseCrash, "c", admin.CauseForced},
	} {
		got := merge([]admin.History{
			seenBy(c.worse, termOfB(1, 0, 20, c.worseCause)), seenBy(c.better, termOfB(1, 0, 10, c.betterCause)),
		})
		if end := got[0].To.Unix(); end != 10 {
			t.Errorf("end with %+v = %d, want 10", c, end)
		}
	}
}

func TestTermLastsWhileOneSlaveHearsItsMaster(t *testing.T) {
	views := []admin.History{seenBy("a", termOfB(1, 0, 10, admin.CauseSilence)), seenBy("c", termOfB(1, 0, 0, ""))}
	if got := merge(views)[0].To; got != nil {
		t.Errorf("end = %v, want none", got)
	}
}

func TestMergeKeepsWhatOnlyOneRecordHas(t *testing.T) {
	bare := termOfB(1, 0, 10, "drain")
	full := bare
	full.Worked = true
	full.InFlight = 3

	for _, records := range [][2]admin.Term{{bare, full}, {full, bare}} {
		got := merge([]admin.History{seenBy("b", records[0]), seenBy("a", records[1])})[0]
		if !got.Worked || got.InFlight != 3 {
			t.Errorf("term = %+v, want %+v", got, full)
		}
	}
}

func TestRecordsWithoutAnEpochAreOneTermIfTheyOverlap(t *testing.T) {
	term := termOfB(0, 10, 20, "")
	restarted := term
	restarted.ID = "b2"

	for name, c := range map[string]struct {
		other admin.Term
		want  bool
	}{
		"an overlapping one": {termOfB(0, 15, 25, ""), true},
		"an earlier one":     {termOfB(0, 0, 5, ""), false},
		"a later one":        {termOfB(0, 25, 30, ""), false},
		"one with an epoch":  {termOfB(1, 10, 20, ""), false},
		"another process":    {restarted, false},
	} {
		if got := sameTerm(term, c.other); got != c.want {
			t.Errorf("sameTerm with %s = %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlySilenceInTheSameTermIsAnOutage(t *testing.T) {
	for _, ofSlave := range []admin.Term{
		termOfB(1, 0, 8, "drain"), termOfB(1, 0, 0, admin.CauseSilence), termOfB(2, 0, 8, admin.CauseSilence),
	} {
		term := termOfB(1, 0, 10, "drain")
		mergeOutages(&term, []admin.History{seenBy("a", ofSlave)}, testLease)
		wantOutages(t, term, 0)
	}
}

func TestWrongClockDoesNotChangeTheLengthOfATerm(t *testing.T) {
	view := seenBy("b", termOfB(1, 0, 10, "drain"))
	view.Now.Time = time.Now().Add(time.Hour)

	term := toLocalClock(view, time.Now()).Terms[0]
	if got := term.To.Sub(term.From.Time); got != 10*time.Second {
		t.Errorf("length = %v, want 10s", got)
	}
}
