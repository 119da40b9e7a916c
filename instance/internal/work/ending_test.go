package work

import (
	"testing"
	"time"
)

// Of several times at which work is being ended the first counts, until new
// work begins.
func TestEnding(t *testing.T) {
	var e Ending
	if e.Contains(time.Now()) {
		t.Error("work is being ended before anybody said so")
	}
	e.Begin()
	at := time.Now()
	e.Begin()
	if !e.Contains(at) {
		t.Error("what failed between two ends is not interrupted")
	}
	e.Finish()
	if e.Contains(time.Now().Add(time.Hour)) {
		t.Error("new work is being ended")
	}
	if !e.Contains(at) {
		t.Error("what the old work told was heard too late")
	}
	at = time.Now().Add(-time.Hour)
	if e.Begin(); e.Contains(at) {
		t.Error("what failed before is interrupted")
	}
}
