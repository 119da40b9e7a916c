package history

import (
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// restartAfter ends the run of h without a goodbye, and returns the history of the next run.
func restartAfter(t *testing.T, h *History, absence time.Duration) *History {
	t.Helper()
	h.Close()
	if err := os.Chtimes(h.cfg.Dir, time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}

	time.Sleep(absence)
	return Open(h.cfg)
}

func followC(h *History) {
	h.Observe(election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{3}, Name: "c", Epoch: 2})
}

// wantGap checks what the views together say about the time after the first term.
func wantGap(t *testing.T, gapMs int64, unseen span, views ...admin.History) {
	t.Helper()
	terms := merge(views)
	mergeUnseen(&terms[0], terms, views)
	if got := terms[0]; got.GapMs != gapMs || got.UnseenMs != unseen {
		t.Errorf("gap = %d ms, unseen = %v, want %d ms and %v", got.GapMs, got.UnseenMs, gapMs, unseen)
	}
}

func TestTimeAfterACrashIsUnknownUnlessAPeerHasSeenIt(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		observeFor(h, 10, false)

		h = restartAfter(t, h, 52*time.Second)
		defer h.Close()
		observeFor(h, 1, true)
		followC(h)
		wantGap(t, 0, span{10_000, 63_000}, h.View())

		ofC := seenBy("c", h.View().Terms...)
		ofC.Terms[0].UnseenMs = span{}
		ofC.Terms[1].From.Time = ofC.Terms[0].To.Add(20 * time.Millisecond)
		wantGap(t, 20, span{}, h.View(), ofC)
	})
}

func TestGapCountsBeforeAndAfterTwoRestarts(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Observe(election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{2}, Epoch: 1})
		observeFor(h, 10, false)
		h.Observe(election.Event{Type: election.EventMaster, Cause: election.CauseObituary})
		observeFor(h, 20, true)

		h = restartAfter(t, restartAfter(t, h, 30*time.Second), 30*time.Second)
		defer h.Close()
		observeFor(h, 12, true)

		// The instance has seen 20 s before its first restart, and 7 s after it has listened for a lease.
		wantGap(t, 27_000, span{30_000, 95_000}, h.View())
	})
}

func TestTimeInWhichTheInstanceWasFrozenIsUnknown(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		observeFor(h, 10, false)

		time.Sleep(time.Minute)
		h.Observe(election.Event{Type: election.EventLost, Cause: election.CauseLease, Ago: time.Minute - testLease})
		followC(h)
		wantGap(t, 0, span{15_000, 70_000}, h.View())
	})
}

func TestAbsenceDuringATermHidesNoLaterGap(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		followC(h)
		h = restartAfter(t, h, time.Minute)
		defer h.Close()
		followC(h)

		h.Observe(election.Event{Type: election.EventMaster, Cause: election.CauseObituary})
		observeFor(h, 20, true)
		wantGap(t, 20_000, span{}, h.View())
	})
}
