package profiler_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestCorrectedRetryFreesOnlyOpenPartsWithoutCompletedEffects(t *testing.T) {
	for _, tt := range []struct{ first, second, calls, end string }{
		{"a down", "a b", "b", "done"},
		{"a down", "x b", "", "permanent among the first 2 has changed"},
		{"a paid-down", "a paid-b", "", "permanent an effect inside its part has completed"},
	} {
		withFileJob(t, func(j *fileJob) {
			j.wantEnd(j.deliver(tt.first, 1), "permanent given up")
			j.calls = nil

			if err := j.ledger.RetryCorrected("f"); err != nil {
				j.Fatal(err)
			}
			j.wantEnd(j.deliver(tt.second, 1), tt.end)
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
