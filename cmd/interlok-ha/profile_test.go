package main

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestProfileShowsRatesShortTimesAndMasters(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	whole := admin.ProfileRow{Workflow: "orders", Runs: 40, PerMinute: 0.667, Failures: 4, Duplicates: 3, Open: 1}
	whole.P50Us = new(int64(600))
	whole.P99Us = new(int64(5240))
	whole.MaxUs = new(int64(154_600))
	whole.Share = 1
	whole.Series.Runs = []uint64{10, 30}
	p := admin.Profile{
		Since: admin.Time{Time: now.Add(-time.Hour)},
		Terms: []admin.Term{{Instance: "a"}, {Instance: "b"}, {Instance: "a"}},
		Steps: []admin.ProfileRow{whole, {Workflow: "orders", Step: "check\n", Runs: 7400, PerMinute: 123.3}},
	}

	var out screen.Page
	printProfile(&out, p, shell.Target{}, now)
	const want = `WORKFLOW  STEP         ATTEMPTS  PER MIN  FAILED  SKIPPED  OPEN     P50     P99     MAX  SHARE
orders    -                  40     0.67       4        3     1  600 µs  5.2 ms  155 ms  100 %
orders    check\u000a      7400      123       0        -     -       -       -       -      -
measured on a, b since 11:00:00
`
	if out.String() != want {
		t.Errorf("the table is\n%s\nwant\n%s", &out, want)
	}
}

func TestTrendShowsTheRunsOverTime(t *testing.T) {
	for want, series := range map[string][]uint64{
		"":             {5},
		"▁▁":           {0, 0},
		"█▁▂▅":         {1000, 0, 1, 500},
		"██████▁▁▁▁▁▁": append(slices.Repeat([]uint64{3}, 84), make([]uint64, 84)...),
	} {
		if got := bars(series, mean); got != want {
			t.Errorf("bars(%v) = %q, want %q", series, got, want)
		}
	}
}

func TestTrendOfAStepIsItsMedianAndThatOfAWorkflowItsCompleteIntervals(t *testing.T) {
	series := admin.ProfileSeries{Runs: []uint64{60, 60, 60, 1}, P50Us: []int64{35_000, 35_000, 94_000, 94_000}}
	for kind, want := range map[string]string{admin.StepWorkflow: "███", admin.StepProducer: "▄▄██"} {
		if got := trendOf(admin.ProfileRow{Kind: kind, Series: series}); got != want {
			t.Errorf("the trend of a %s is %q, want %q", kind, got, want)
		}
	}
}

func TestProfileShowsRemaindersMarksAndTheSlowestMessage(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	row := func(step, kind string, share float64) admin.ProfileRow {
		took := int64(share * 500_000)
		return admin.ProfileRow{
			Workflow: "orders", Step: step, Kind: kind, Runs: 1, MaxUs: &took, Share: share, SlowestID: "-o 1",
		}
	}
	p := admin.Profile{Instance: "a", Since: admin.Time{Time: now}, Steps: []admin.ProfileRow{
		row("", admin.StepWorkflow, 1),
		row("ship*", admin.StepProducer, 0.6),
		{Workflow: "refunds", Kind: admin.StepWorkflow},
	}}
	p.Remainders = []admin.ProfileRow{row("(no step)", admin.ProfileNoStep, 0.4)}

	var out screen.Page
	printProfile(&out, p, shell.Target{}, now)
	const want = `WORKFLOW  STEP       ATTEMPTS  FAILED     MAX  SHARE
orders    -                 1       0  500 ms  100 %
orders    ship*             1       0  300 ms   60 %
orders    (no step)         -       -  200 ms   40 %
refunds   -                 0       0       -      -
measured on a since 12:00:00
* marks a publish of Interlok that a second delivery repeats
slowest, with 500 ms: interlok-ha messages show --workflow orders -- '-o 1'
`
	if out.String() != want {
		t.Errorf("the output is\n%s\nwant\n%s", &out, want)
	}
}
