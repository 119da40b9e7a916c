package screen

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestAgesAndSizesHaveAFittingUnit(t *testing.T) {
	for in, want := range map[int64]string{
		-86_396_863: "0 ms", 0: "0 ms", 9_999: "9999 ms", 10_000: "10 s", 599_999: "599 s", 600_000: "10 min",
		36_000_000: "10 h", 360_000_000: "100 h",
	} {
		if got := AgeText(in); got != want {
			t.Errorf("AgeText(%d) = %s, want %s", in, got, want)
		}
	}
	for in, want := range map[int64]string{
		0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 1 << 20: "1.0 MiB", 5 << 30: "5.0 GiB",
	} {
		if got := SizeText(in); got != want {
			t.Errorf("SizeText(%d) = %s, want %s", in, got, want)
		}
	}
}

func TestPullText(t *testing.T) {
	for want, c := range map[string]*admin.CacheCopy{
		"":                     nil,
		"; mirrored through b": {Through: "b"},
		"; mirrored through b, but no record has arrived for 40 s": {Through: "b", UnchangedMs: 40_000},
		"; not updated, because it needs a snapshot":               {Stuck: "it needs a snapshot"},
	} {
		if got := PullText(c); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
