package main

import (
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/screen"
	"github.com/interlok-ha/interlok-ha/internal/admin"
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
	printProfile(&out, p, now)
	const want = `WORKFLOW  STEP         RUNS  PER MIN  FAILED  SKIPPED  OPEN     P50     P99     MAX  SHARE
orders    -              40     0.67       4        3     1  600 µs  5.2 ms  155 ms  100 %
orders    check\u000a  7400      123       0        -     -       -       -       -      -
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
		if got := bars(series); got != want {
			t.Errorf("bars(%v) = %q, want %q", series, got, want)
		}
	}
}
