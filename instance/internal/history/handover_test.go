package history

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
)

func TestAWaitDoesNotChangeTheOrderOfAHandover(t *testing.T) {
	h := Open(Config{Dir: t.TempDir(), Name: "a"})
	defer h.Flush(time.Minute)

	h.Observe(election.Event{Type: election.EventHandover, Cause: election.CauseFailback, Ago: time.Hour})
	h.Observe(election.Event{Type: election.EventHandover, Detail: "it waits"})
	if got := h.LastHandover(); got.Cause != election.CauseFailback || time.Since(got.Began) < time.Hour {
		t.Errorf("the handover is %+v, want a failback of an hour ago", got)
	}
}
