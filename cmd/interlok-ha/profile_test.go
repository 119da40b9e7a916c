package main

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestProfileShowsShortTimesAndWhatIsMissing(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	short, middle, long := new(int64(600)), new(int64(5240)), new(int64(154_600))
	p := admin.Profile{Instance: "a", Since: admin.Time{Time: now.Add(-time.Hour)}, Lost: 3, Steps: []admin.ProfileRow{
		{Workflow: "orders", Runs: 40, Failures: 4, Open: 1, P50Us: short, P99Us: middle, MaxUs: long, Share: 1},
		{Workflow: "orders", Step: "check\n", Runs: 1},
	}}
	var out screen.Page
	printProfile(&out, p, now)
	const want = `WORKFLOW  STEP         RUNS  FAILED  OPEN     P50     P99     MAX  SHARE
orders    -              40       4     1  600 µs  5.2 ms  155 ms  100 %
orders    check\u000a     1       0     0       -       -       -      -
measured on a since 11:00:00
events that were dropped under load, and may be missing here: 3
`
	if out.String() != want {
		t.Errorf("the table is\n%s", &out)
	}
}
