package history

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

const testLease = 5 * time.Second

// withObserver runs a test on a fake clock, with the history of the instance a.
func withObserver(t *testing.T, test func(*testing.T, *History)) {
	synctest.Test(t, func(t *testing.T) {
		h := Open(Config{Dir: t.TempDir(), Name: "a", Interval: time.Second, Lease: testLease})
		defer h.Close()
		test(t, h)
	})
}

func observeFor(h *History, seconds int, isDown bool) {
	for range seconds {
		time.Sleep(time.Second)
		h.RecordOutage(isDown)
	}
}

func wantOutages(t *testing.T, term admin.Term, idleMs int64, outages ...span) {
	t.Helper()
	if term.IdleMs != idleMs || !slices.Equal(term.OutagesMs, outages) {
		t.Errorf("the term was idle for %d ms in %v, want %d ms in %v", term.IdleMs, term.OutagesMs, idleMs, outages)
	}
}

func TestHangCountsFromTheStartOfItsCheckToTheEndOfTheTerm(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		observeFor(h, 15, false)
		h.RecordFailedCheck(time.Now().Add(-5 * time.Second))
		observeFor(h, 10, true)
		time.Sleep(time.Second / 2)
		h.Observe(election.Event{Type: election.EventLost})
		observeFor(h, 3, true)

		h.Close()
		wantOutages(t, Open(h.cfg).Terms[0], 15_500, span{10_000, 25_500})
	})
}

func TestSlaveCountsOnlyWhatItSawOfTheTerm(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Observe(election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{2}, Epoch: 1})
		observeFor(h, 2, true)
		time.Sleep(time.Minute) // The slave is frozen.
		observeFor(h, 8, true)
		h.RecordFailedCheck(time.Now().Add(-time.Minute))
		h.Observe(election.Event{Type: election.EventMaster, Cause: election.CauseSilence, Ago: testLease})

		wantOutages(t, h.View().Terms[0], 5000, span{0, 2000}, span{62_000, 65_000})
	})
}

func TestCopyingCountsIfTheSlaveHasNotRecordedIt(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		ofSlave := admin.Term{Instance: "a", ID: h.cfg.ID.String(), Epoch: 1, From: admin.Time{Time: time.Now()}}
		h.Observe(election.Event{Type: election.EventBarrier, Epoch: 1})
		observeFor(h, 222, true)
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		observeFor(h, 1, true)

		views := []admin.History{h.View(), {Instance: "b", Terms: []admin.Term{ofSlave}}}
		term := merge(views)[0]
		mergeOutages(&term, views, testLease)
		wantOutages(t, term, 223_000, span{0, 223_000})
	})
}

func TestManyOutagesKeepTheirSumAndTheLongest(t *testing.T) {
	began := time.Now()
	term := admin.Term{From: admin.Time{Time: began}}
	addOutage(&term, began, began.Add(10*time.Second))
	for minute := range time.Duration(1000) {
		addOutage(&term, began.Add(minute*time.Minute), began.Add(minute*time.Minute+time.Second))
	}

	if term.IdleMs != 1_009_000 || len(term.OutagesMs) != maxOutagesPerTerm || term.OutagesMs[0] != (span{0, 10_000}) {
		t.Errorf("got %d ms in %v, want 1009 s, and 50 outages with the first", term.IdleMs, term.OutagesMs)
	}
}

func TestSilenceCountsOnlyIfNoSlaveHeardTheMaster(t *testing.T) {
	began := time.Now()
	view := func(name string, seconds time.Duration) admin.History {
		term := admin.Term{Instance: "a", Epoch: 1, From: admin.Time{Time: began}, Cause: admin.CauseSilence}
		term.To = &admin.Time{Time: began.Add(seconds * time.Second)}
		return admin.History{Instance: name, Terms: []admin.Term{term}}
	}
	merged := func(slaves ...admin.History) admin.Term {
		term := view("a", 60).Terms[0]
		mergeOutages(&term, append(slaves, view("a", 60)), testLease)
		return term
	}

	wantOutages(t, merged(view("b", 56), view("c", 20)), 4000, span{56_000, 60_000})
	wantOutages(t, merged(view("b", 56), view("c", 60)), 0)
	wantOutages(t, merged(view("c", 20)), 0)
}

func TestIdleTimeOfRelease0110IsKept(t *testing.T) {
	dir := t.TempDir()
	const stored = `{"name":"a","terms":[{"instance":"a","epoch":2,"from":"2020-01-01T00:00:00.000Z","idleMs":7000}]}`
	if err := os.WriteFile(filepath.Join(dir, "history"), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	views := []admin.History{open(dir, "a", heartbeat.InstanceID{1}).View()}
	term := merge(views)[0]
	mergeOutages(&term, views, testLease)
	wantOutages(t, term, 7000)
}

func TestUnreadyTimeGoesOnFromTheIdleTimeOfAnEarlierRelease(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		master := election.PeerView{ID: heartbeat.InstanceID{2}, State: heartbeat.StateMaster}
		h.Terms = []admin.Term{{ID: master.ID.String(), From: admin.Time{Time: time.Now()}, IdleMs: 7000}}
		observeFor(h, 30, true)
		h.recordService(master, testLease)

		master.Why = announce.ReasonHealth
		h.recordService(master, testLease)

		h.Close()
		if got := *Open(h.cfg).Terms[0].UnreadyMs; got != 8000 {
			t.Errorf("the master was unready for %d ms, want the earlier 7000 and one interval", got)
		}
	})
}

func TestFlappingCheckIsSavedOnceAMinute(t *testing.T) {
	t.Parallel()
	withObserver(t, func(t *testing.T, h *History) {
		flap := func() (wasSaved bool) {
			observeFor(h, 1, true)
			observeFor(h, 1, false)
			synctest.Wait()
			return os.Remove(h.path) == nil
		}

		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		for range maxOutagesPerTerm {
			flap()
		}

		saves := 0
		for range 150 {
			if flap() {
				saves++
			}
		}
		if saves != 5 {
			t.Errorf("%d flaps in five minutes wrote the file, want 5", saves)
		}
	})
}

func TestOnlyTheMasterSaysThatItsServiceIsDown(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		check := func(isDown bool, want string) {
			t.Helper()
			observeFor(h, 1, isDown)
			if got := h.View().DownOn; got != want {
				t.Errorf("the service is down on %q, want %q", got, want)
			}
		}

		observeFor(h, 1, true)
		time.Sleep(time.Millisecond)
		h.Observe(election.Event{Type: election.EventOpened, Epoch: 1})
		if got := h.View().DownOn; got != "" {
			t.Errorf("before the first observation in its term, the service is down on %q, want nobody", got)
		}

		check(true, h.cfg.ID.String())
		check(false, "")

		h.Observe(election.Event{Type: election.EventMaster, Peer: heartbeat.InstanceID{2}, Epoch: 2})
		check(true, "")
	})
}
