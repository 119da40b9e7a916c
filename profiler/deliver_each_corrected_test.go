package profiler_test

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestCorrectedRetryRepeatsOnlyTheEffectsOfChangedItems(t *testing.T) {
	for _, tt := range []struct{ first, second, calls, end string }{
		{"a down", "a b", "b", "done"},
		{"a down", "x b", "", "permanent among the first 2 has changed"},
		{"a paid-down", "a paid-b", "charge paid-b", "done"},
		{"paid-bad paid-bad paid-down", "paid-bad paid-b paid-c", "paid-bad charge paid-b charge paid-c", "permanent"},
	} {
		withFileJob(t, func(j *fileJob) {
			j.wantEnd(j.deliver(tt.first, 1), "permanent given up")
			j.calls = nil

			if err := j.ledger.RetryCorrected("f"); err != nil {
				j.Fatal(err)
			}
			j.wantEnd(j.deliverCorrected(tt.second), tt.end)
			j.wantCalls(tt.calls)
		}, profiler.Attempts(1))
	}
}

func TestRefusedCorrectionNamesARemedyThatWorksWithoutAttempts(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliver("a down", 1), "ordinary part 2")
		j.wantEnd(j.deliver("a b", 1), "ordinary messages retry --corrected ID")

		if err := j.ledger.RetryCorrected("f"); err != nil {
			j.Fatal(err)
		}
		j.wantEnd(j.deliver("a b", 1), "done")
		j.wantCalls("a down down down b")
	})
}

func TestCorrectedRowIsRepeatedOnlyIfItHadRun(t *testing.T) {
	for row, want := range map[string]int{"garbled": 0, "bad": 1} {
		withFileJob(t, func(j *fileJob) {
			for range 2 {
				j.wantEnd(j.deliver("a "+row+" c", 1), "permanent 1 part was rejected")
				j.retry("f")
			}
			j.wantEnd(j.deliverCorrected("a b c"), "done")

			j.wantParts(fmt.Sprintf("3 done, 0 open, 0 rejected, %d repeated", want))
			if got := j.record().Repeated; len(got) != want {
				j.Errorf("after the row %q, the repeated steps are %q, want %d", row, got, want)
			}
		})
	}
}

func TestPlainRetryOfARowWithACompletedEffectNamesTheCorrectedOne(t *testing.T) {
	withFileJob(t, func(j *fileJob) {
		j.wantEnd(j.deliver("paid-bad b", 4), "permanent")
		j.retry("f")
		j.wantEnd(j.deliver("paid-a b", 4), "ordinary messages retry --corrected ID")
		j.calls = nil

		if err := j.ledger.RetryCorrected("f"); err != nil {
			j.Fatal(err)
		}
		j.wantEnd(j.deliver("paid-a b", 4), "done")
		j.wantCalls("charge paid-a")
	})
}
