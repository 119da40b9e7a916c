package main

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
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
