package watch

import (
	"errors"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
)

func TestFailureDatesFromTheFirstFailedCheckOfAWorkingService(t *testing.T) {
	refused := errors.New("connection refused")
	first := time.Unix(1000, 0)

	var w Watcher
	wantFacts := func(result string, since time.Time) {
		t.Helper()
		var f diagnose.Facts
		w.AddLocalFacts(&f)
		w.AddOtherFacts(&f)
		if f.HealthResult != result || !f.HealthFailsSince.Equal(since) {
			t.Errorf("the error is %q since %v, want %q since %v", f.HealthResult, f.HealthFailsSince, result, since)
		}
	}

	w.RecordHealthCheck(first.Add(-time.Minute), refused, false)
	wantFacts(refused.Error(), time.Time{})

	if !w.RecordHealthCheck(first, refused, true) {
		t.Error("the first failed check begins no failure, want that it does")
	}
	if w.RecordHealthCheck(first.Add(time.Minute), refused, true) {
		t.Error("the second failed check begins a failure, want that it continues the first")
	}
	wantFacts(refused.Error(), first)

	w.RecordHealthCheck(first.Add(time.Hour), nil, true)
	wantFacts("", time.Time{})
}
