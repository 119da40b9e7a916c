package main

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The clocks of two instances differ a little, so a term can seem to begin before the last one
// ended.
func TestTermsWithoutAGap(t *testing.T) {
	at := func(ms int) admin.Time {
		return admin.Time{Time: time.Unix(1_800_000_000, 0).Add(time.Duration(ms) * time.Millisecond)}
	}
	end := at(9005)
	var out screen.Page
	printTerms(&out, []admin.Term{{Instance: "a", Epoch: 1, From: at(0), To: &end, Cause: "switchover", GapMs: -5},
		{Instance: "b", Epoch: 2, From: at(9000)}})
	if !strings.Contains(out.String(), "  0 ms  switchover") {
		t.Errorf("nobody was master for 0 ms between them:\n%s", &out)
	}
}

func TestTimeThatNoInstanceHasSeenIsMarked(t *testing.T) {
	for gapMs, want := range map[int64]string{0: "  ?  crash", 20_000: "  20 s + ?  crash"} {
		term := admin.Term{To: &admin.Time{}, Cause: "crash", GapMs: gapMs, UnseenMs: [2]int64{1000, 53_000}}
		var out screen.Page
		printTerms(&out, []admin.Term{term})

		want += "; it is unknown who was master for 52 s"
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table is\n%s\nwant %q in it", &out, want)
		}
	}
}
