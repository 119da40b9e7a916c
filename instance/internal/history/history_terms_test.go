package history

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// These tests show which term an event or an observation changes, and which it leaves alone.

var (
	peerID, thirdID = heartbeat.InstanceID{2}, heartbeat.InstanceID{3}

	peerIsMaster  = election.Event{Type: election.EventMaster, Peer: peerID, Name: "b", Epoch: 1}
	unnamedMaster = election.Event{Type: election.EventMaster, Peer: peerID, Epoch: 1}
	workBegins    = election.Event{Type: election.EventOpened, Epoch: 2}
	masterSilent  = election.Event{Type: election.EventMaster, Cause: election.CauseLease}
	masterCrashed = election.Event{Type: election.EventMaster, Cause: election.CauseObituary}
	masterDrained = election.Event{Type: election.EventMaster, Cause: election.CauseDrain}

	workingPeer = election.PeerView{ID: peerID, State: heartbeat.StateMaster}
)

type eventList = []election.Event

// afterEvents runs a named test on a history that has observed the events.
func afterEvents(t *testing.T, name string, events eventList, test func(*testing.T, *History)) {
	t.Run(name, func(t *testing.T) {
		withObserver(t, func(t *testing.T, h *History) {
			for _, e := range events {
				h.Observe(e)
			}
			test(t, h)
		})
	})
}

func wantTerms(t *testing.T, h *History, want string) {
	t.Helper()
	if got := told(h); got != want {
		t.Errorf("terms = %q, want %q", got, want)
	}
}

func TestEventChangesOnlyTheTermThatItConcerns(t *testing.T) {
	t.Parallel()
	claim := election.Event{Type: election.EventState, State: heartbeat.StateClaiming, Cause: election.CauseObituary}
	isSlave := election.Event{Type: election.EventState, State: heartbeat.StateSlave}
	drains := election.Event{Type: election.EventState, State: heartbeat.StateDraining}
	joins := election.Event{Type: election.EventPeerJoined, Peer: thirdID, Name: "c"}
	rival := election.Event{Type: election.EventMaster, Peer: thirdID, Name: "c", Epoch: 1}
	noEpoch := election.Event{Type: election.EventMaster, Peer: peerID, Name: "b"}

	for name, c := range map[string]struct {
		events eventList
		want   string
	}{
		"there is no term yet":         {eventList{claim, isSlave, joins}, ""},
		"slaves come":                  {eventList{peerIsMaster, isSlave, joins}, "b+ start"},
		"a drained master dies":        {eventList{peerIsMaster, masterDrained, claim}, "b drain"},
		"the work is still stopping":   {eventList{workBegins, drains}, "a+ start"},
		"two masters share an epoch":   {eventList{peerIsMaster, masterSilent, rival}, "b silence, c+ silence"},
		"a crash was a false report":   {eventList{peerIsMaster, masterCrashed, peerIsMaster}, "b+ start"},
		"only others hear the master":  {eventList{peerIsMaster, masterSilent, unnamedMaster}, "b+ start"},
		"a master of 3.3 is repeated":  {eventList{noEpoch, noEpoch}, "b+ start"},
		"a master of 3.3 begins again": {eventList{noEpoch, masterSilent, noEpoch}, "b silence, b+ silence"},
	} {
		afterEvents(t, name, c.events, func(t *testing.T, h *History) { wantTerms(t, h, c.want) })
	}
}

func TestWorkingMasterThatNamesNoCauseHasFallenSilent(t *testing.T) {
	ends := map[string]election.Event{"b drain": masterDrained, "b silence": {Type: election.EventMaster}}
	for want, end := range ends {
		afterEvents(t, want, eventList{peerIsMaster}, func(t *testing.T, h *History) {
			h.recordService(workingPeer, 0)
			h.Observe(peerIsMaster)
			h.Observe(end)
			wantTerms(t, h, want)
		})
	}
}

func TestObservationsCountOnlyForTheOpenTermOfTheirMaster(t *testing.T) {
	for name, events := range map[string]eventList{
		"no term":             nil,
		"the peer's is over":  {peerIsMaster, masterSilent},
		"the own one is over": {workBegins, masterSilent},
		"a third master":      {{Type: election.EventMaster, Peer: thirdID, Epoch: 1}},
	} {
		afterEvents(t, name, events, func(t *testing.T, h *History) {
			began := time.Now()
			time.Sleep(time.Second)
			h.recordService(workingPeer, 0)
			h.RecordFailedCheck(began)

			if term, _ := h.Newest(); term.Worked || term.IdleMs != 0 || h.wasOpen {
				t.Errorf("term = %+v, opened: %t, want an unchanged term", term, h.wasOpen)
			}
		})
	}
}

func TestWitnessAddsOnlyAnUnknownTerm(t *testing.T) {
	for name, c := range map[string]struct {
		events eventList
		id     heartbeat.InstanceID
		epoch  uint64
		want   string
	}{
		"it knows no master":        {nil, thirdID, 0, ""},
		"it knows a later master":   {eventList{peerIsMaster, masterSilent}, thirdID, 2, "b silence, c "},
		"another master still runs": {eventList{unnamedMaster}, thirdID, 2, peerID.String() + "+ start"},
		"the name is known":         {eventList{peerIsMaster}, peerID, 1, "b+ start"},
	} {
		afterEvents(t, name, c.events, func(t *testing.T, h *History) {
			h.NoteMaster(c.id, "c", c.epoch)
			wantTerms(t, h, c.want)
		})
	}
}

func TestRestartInventsNoCause(t *testing.T) {
	identified := workBegins
	identified.Identity = "first"

	for name, c := range map[string]struct {
		events        eventList
		newName, want string
	}{
		"a master was killed":      {eventList{identified}, "a", "a crash"},
		"a slave was killed":       {eventList{peerIsMaster}, "a", "b "},
		"a master was cut off":     {eventList{workBegins, masterSilent}, "a", "a silence"},
		"a drained one is renamed": {eventList{workBegins, masterDrained}, "x", "a drain"},
		"a slave is renamed":       {eventList{peerIsMaster, masterSilent}, "x", "b silence"},
		"a master is cloned":       {eventList{identified, masterSilent}, "x", "a silence"},
	} {
		afterEvents(t, name, c.events, func(t *testing.T, h *History) {
			h.Close()
			wantTerms(t, open(h.cfg.Dir, c.newName, thirdID), c.want)
		})
	}
}

func TestLastGapLiesBetweenTwoTerms(t *testing.T) {
	afterEvents(t, "a crash", eventList{peerIsMaster, masterCrashed}, func(t *testing.T, h *History) {
		crash := time.Now()
		time.Sleep(time.Second)
		h.Observe(workBegins)
		time.Sleep(time.Minute)

		if ended, began := h.LastGap(); !ended.Equal(crash) || began.Sub(ended) != time.Second {
			t.Errorf("gap = %v to %v, want one second from %v", ended, began, crash)
		}
	})
}

func TestQuickTakeoverAndPlannedEndAreNoOutages(t *testing.T) {
	for _, observations := range []int{0, 2} {
		withObserver(t, func(t *testing.T, h *History) {
			h.RecordOutage(true)
			h.Observe(election.Event{Type: election.EventBarrier, Epoch: 2})
			time.Sleep(time.Second / 2)
			h.Observe(workBegins)

			observeFor(h, observations, false)
			time.Sleep(time.Second / 2)
			h.Observe(masterDrained)
			wantOutages(t, h.View().Terms[0], 0)
		})
	}
}

func TestNewStopTimeoutEndsItsReport(t *testing.T) {
	withObserver(t, func(t *testing.T, h *History) {
		h.Started("1", []setting.Shown{{Key: stopTimeoutKey, Value: "10s"}})
		if got := h.View().Changes; len(got) > 0 {
			t.Errorf("changes at the first start = %v, want none", got)
		}

		h.RecordStopTimeout("killed", 10*time.Second)
		if got, want := h.StopTimeout(), "had not stopped after 10s"; !strings.HasSuffix(got, want) {
			t.Errorf("report = %q, want it to end with %q", got, want)
		}

		h.Close()
		h.Started("1", []setting.Shown{{Key: stopTimeoutKey, Value: "20s"}})
		if got := h.StopTimeout(); got != "" {
			t.Errorf("report = %q, want none", got)
		}
	})
}

func TestFailedStartIsNotBlamedOnAnOldExit(t *testing.T) {
	afterEvents(t, "no check passes", eventList{workBegins}, func(t *testing.T, h *History) {
		exit := &admin.Exit{Time: admin.Time{Time: time.Now().Add(-time.Hour)}, Result: "exit status 1"}
		h.cfg.Work = func() *admin.Workload { return &admin.Workload{LastExit: exit} }

		h.RecordOwnService(false)
		h.Observe(election.Event{Type: election.EventStopWork, Cause: election.CauseHealth, Detail: "unhealthy"})
		if got := h.FailedStart().Cause; got != "unhealthy" {
			t.Errorf("cause = %q, want unhealthy", got)
		}
	})
}

func TestOutageIsSavedWhenItBegins(t *testing.T) {
	afterEvents(t, "on a slave", eventList{peerIsMaster}, func(t *testing.T, h *History) {
		observeFor(h, 1, true)
		synctest.Wait()
		wantOutages(t, open(h.cfg.Dir, "a", thirdID).Terms[0], 1000, span{0, 1000})
	})
}

func TestServiceIsDownOnNobodyOutsideATerm(t *testing.T) {
	for name, events := range map[string]eventList{"before": nil, "after": {workBegins, masterDrained}} {
		afterEvents(t, name, events, func(t *testing.T, h *History) {
			h.RecordOutage(true)
			if got := h.View().DownOn; got != "" {
				t.Errorf("the service is down on %q, want nobody", got)
			}
		})
	}
}

func TestMasterBeforeSkipsOwnAndLaterTerms(t *testing.T) {
	var h History
	at := func(second int64) admin.Time { return admin.Time{Time: time.Unix(second, 0)} }
	h.Terms = []admin.Term{
		{Instance: "older", ID: "1", From: at(1)},
		{Instance: "former", ID: "2", From: at(2)},
		{Instance: "own", ID: h.cfg.ID.String(), From: at(3)},
		{Instance: "later", ID: "3", From: at(5)},
	}

	if got := h.MasterBefore(at(4).Time); got != "former" {
		t.Errorf("the master before is %q, want former", got)
	}
}
