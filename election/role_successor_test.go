package election_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestMasterWorksOnUntilTheSuccessorsTestWriteIsDone(t *testing.T) {
	w, a, b, _ := threeMembers(t)
	b.holdSave = true
	a.step(election.Handover{To: b.cfg.Self})
	w.run(10 * time.Second)
	a.is(heartbeat.StateMaster)
	b.holdSave = false
	b.step(election.Saved{Seq: b.saveSeq})
	b.until(heartbeat.StateMaster, delay)
}

func TestFailedHandOverNamesThePeerWhoseDiskHangs(t *testing.T) {
	w, a, b, _ := threeMembers(t)
	b.holdSave = true
	a.step(election.Handover{To: b.cfg.Self})
	w.run(14 * time.Second)
	a.is(heartbeat.StateMaster)
	namesDisk := func(e election.Event) bool {
		return e.Type == election.EventHandoverFails && strings.HasPrefix(e.Detail, "the disk of "+b.cfg.Name+" ")
	}
	if !slices.ContainsFunc(a.events, namesDisk) {
		t.Errorf("the events are %+v", a.events)
	}
}
