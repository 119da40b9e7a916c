package folder

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

func TestFileThatChangesAfterItIsDoneIsReportedOnce(t *testing.T) {
	for stall, content := range map[time.Duration]string{15 * time.Second: "full", watchTime: "half and half"} {
		logged := logOf(t, func(r *rig) {
			r.upload("a", "half", 1)
			r.promote()
			r.pass(stall)
			r.wantAdvice("")

			r.must(os.WriteFile(r.only("done/*/a"), []byte(content), 0o666))
			r.pass(10 * time.Minute)
			r.wantAdvice(r.only("done/*/a") + " has changed after it was delivered with 4 bytes; " + uploadRemedy)
		})

		if got := strings.Count(logged, "WARN folder: a file has changed after"); got != 1 {
			t.Errorf("a change after %v was logged %d times, want once", stall, got)
		}
	}
}

func TestReplacedWaitingFileIsReported(t *testing.T) {
	for name, tt := range map[string]struct {
		absence         time.Duration
		content, advice string
	}{
		"overwritten":        {0, "tuesday", "orders was overwritten"},
		"removed beforehand": {5 * time.Second, "tuesday", "orders was overwritten"},
		"removed long ago":   {2 * replaceTime, "tuesday", ""},
		"put back":           {5 * time.Second, "monday", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.blockOn("a")
				r.upload("a", "content", 1)
				r.upload("orders", "monday", 2)
				r.promote()
				r.pass(15 * time.Second)

				r.must(os.Remove(r.path("in/orders")))
				r.pass(tt.absence)
				r.upload("orders", tt.content, 2)
				r.pass(15 * time.Second)
				r.wantAdvice(tt.advice)
			})
		})
	}
}

func TestOrdinarySendersAndCleanersGetNoAdvice(t *testing.T) {
	withRig(t, func(r *rig) {
		r.promote()
		for day := 1; day <= 3; day++ {
			r.upload("a", "half", day)
			r.pass(5 * time.Second)
			r.upload("a", "whole", day)
			r.pass(11 * time.Second)
		}

		r.must(os.RemoveAll(r.path("done")))
		r.pass(time.Minute)
		r.wantPosts("whole", "whole", "whole")
		r.wantAdvice("")
	})
}

func TestAdviceKeepsItsRemedyAndEndsAfterADay(t *testing.T) {
	withRig(t, func(r *rig) {
		l := &losses{log: slog.New(slog.DiscardHandler), tree: &tree{dir: strings.Repeat("deep/", 100)}}
		l.report(place{folder: inFolder, name: strings.Repeat("x", maxName)}, "has grown", uploadRemedy)

		r.pass(adviceTime - time.Second)
		if got := l.advice(); len(got.Cause+got.Remedy) > adapter.MaxAdvice || got.Remedy != uploadRemedy {
			r.Errorf("advice = %q, want the remedy within %d bytes", got, adapter.MaxAdvice)
		}
		r.pass(time.Second)
		if got := l.advice(); got.Cause != "" {
			r.Errorf("advice after a day = %q, want none", got)
		}
	})
}
