package history

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

var leaseOfInit = pauses.Lease{Delay: 200 * time.Millisecond, Retries: 5, HasQuorum: true}

func TestGapIsExplained(t *testing.T) {
	for _, tt := range []struct {
		gap       pauses.Gap
		throttled time.Duration
		want      string
	}{
		{pauses.Gap{Master: "a", Stalled: time.Second}, time.Millisecond, "a: a was paused or overloaded"},
		{pauses.Gap{Master: "a", Stalled: time.Second}, time.Second,
			"a: a was throttled by the CPU limit of its cgroup"},
		{pauses.Gap{Master: "a"}, time.Second, "a: a kept running, but was cut off from the others"},
		{pauses.Gap{Master: "b"}, 0, "b: a kept running, but was cut off from b"},
		{pauses.Gap{Master: "b", StalledPeer: "b"}, 0, "b: a kept running, but b was paused or overloaded"},
	} {
		h := Open(Config{Dir: t.TempDir(), Name: "a"})
		tt.gap.Length = 1600 * time.Millisecond
		h.RecordGap(tt.gap, tt.throttled, leaseOfInit)
		h.Flush(time.Minute)
		want := "a gap of 1.6s in the heartbeats ended the term of " + tt.want
		if got := h.WorstGap(); !strings.HasSuffix(got.Event, want) || got.NeedsRetries {
			t.Errorf("the status has %+v, want only the event %q and a delay", got, want)
		}

		want += "; failover.delay=600ms would have outlasted it"
		if got := h.View().Changes[0].What; got != want {
			t.Errorf("the history has %q, want %q", got, want)
		}
	}
}

func TestTwoRetriesOutlastNoGap(t *testing.T) {
	h := Open(Config{Dir: t.TempDir(), Name: "a"})
	defer h.Flush(time.Minute)
	h.RecordGap(pauses.Gap{Length: time.Second}, 0, pauses.Lease{Delay: 200 * time.Millisecond, Retries: 2})
	if got := h.WorstGap(); got.Delay != 600*time.Millisecond || !got.NeedsRetries {
		t.Errorf("the gap is %+v, want a delay of 600ms and more retries", got)
	}
}

func TestAdviceAboutAGapEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Dir: t.TempDir(), Name: "a", Lease: time.Second}
		h := Open(cfg)
		defer func() { h.Close() }()
		record := func(length time.Duration) { h.RecordGap(pauses.Gap{Master: "a", Length: length}, 0, leaseOfInit) }
		expect := func(when, want string) {
			t.Helper()
			if got := h.WorstGap().Event; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: %q, want %q", when, got, want)
			}
		}
		record(3 * time.Second)
		time.Sleep(23 * time.Hour)
		for range 1000 {
			record(time.Second)
		}
		if len(h.Gaps) != 2 {
			t.Errorf("%d gaps are stored, want 2", len(h.Gaps))
		}
		expect("after shorter gaps", "gap of 3s")
		time.Sleep(time.Hour)
		expect("a day after the longest", "gap of 1s")
		time.Sleep(23 * time.Hour)
		expect("a day after the last", "")

		record(time.Second)
		h.Acknowledge()
		expect("after acknowledge", "")

		record(time.Second)
		h.Close()
		h = Open(cfg)
		h.Started("1", []setting.Shown{{Key: stopTimeoutKey, Value: "1m"}})
		expect("after a restart with another stop timeout", "gap of 1s")
		h.Close()
		cfg.Lease *= 2
		h = Open(cfg)
		expect("with a longer lease", "")
	})
}

// Each later release has to read the field gaps as 0.7.0 writes it.
func TestStoredGapOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const file = `{"name":"a","gaps":[` +
			`{"time":"2000-01-01T00:00:00Z","text":"a gap","lease":1000000000,"remedy":600000000}]}`
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "history"), []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		h := Open(Config{Dir: dir, Name: "a", Lease: time.Second})
		if !strings.HasSuffix(h.WorstGap().Event, " a gap") || h.WorstGap().Delay != 600*time.Millisecond {
			t.Errorf("the gaps are %+v", h.Gaps)
		}
	})
}
