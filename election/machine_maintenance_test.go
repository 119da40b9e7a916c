package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func rigInMaintenance(r *peerRig) { r.maintenance.until = r.now + time.Hour }

func TestExpiredMaintenanceIsReportedOnce(t *testing.T) {
	r := followingPeerRig(t)
	r.Step(r.now, SetMaintenance{For: time.Second})

	for _, want := range []int{1, 0} {
		r.pass(time.Second)
		r.Step(r.now, Wake{})
		if got := r.eventCount(EventMaintenance); got != want {
			t.Errorf("%d events report the end of the maintenance, want %d", got, want)
		}
	}
}

func TestMaintenanceOfAPeerIsAdoptedIfItIsNewerOrWinsATie(t *testing.T) {
	for _, c := range []struct {
		name   string
		window heartbeat.Maintenance
		want   bool
	}{
		{"a newer version", heartbeat.Maintenance{Version: 6, Left: time.Second}, true},
		{"the same version", heartbeat.Maintenance{Version: 5, Left: time.Hour}, true},
		{"the same version, nearly over", heartbeat.Maintenance{Version: 5, Left: time.Second}, false},
		{"an older version", heartbeat.Maintenance{Version: 4, Left: time.Hour}, false},
	} {
		r := followingPeerRig(t)
		r.maintenance.version = 5
		r.slave.Maintenance = c.window

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		if got := r.inMaintenance(); got != c.want {
			t.Errorf("%s: in maintenance = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestMaintenanceOrderIsReportedIfItChangesAWindow(t *testing.T) {
	r := followingPeerRig(t)
	for _, order := range []struct {
		name   string
		length time.Duration
		want   int
	}{
		{"the order to begin", time.Hour, 1},
		{"the order to end", 0, 1},
		{"a second order to end", 0, 0},
	} {
		r.Step(r.now, SetMaintenance{For: order.length})
		if got := r.eventCount(EventMaintenance); got != order.want {
			t.Errorf("%s: %d events, want %d", order.name, got, order.want)
		}
	}
}

func TestNewMaintenanceEndsAClaimUnlessItIsForced(t *testing.T) {
	for _, c := range []struct {
		name   string
		kind   claimKind
		length time.Duration
		want   heartbeat.State
	}{
		{"a window begins", claimAfterSilence, time.Hour, heartbeat.StateSlave},
		{"a window begins during a forced claim", claimForced, time.Hour, heartbeat.StateClaiming},
		{"a window ends", claimAfterSilence, 0, heartbeat.StateClaiming},
	} {
		r := claimingPeerRig(t, c.kind)

		r.Step(r.now, SetMaintenance{For: c.length})
		if r.state != c.want {
			t.Errorf("%s: state = %v, want %v", c.name, r.state, c.want)
		}
	}
}

func TestMaintenanceBarsAllButTheLastMaster(t *testing.T) {
	wasMaster := func(r *peerRig) { r.lastMaster = r.cfg.Self }
	restarted := func(ownEpoch, lastEpoch uint64) func(*peerRig) {
		return func(r *peerRig) {
			r.epochBeforeRestart = ownEpoch
			r.disk.Reigned = lastEpoch
			r.foundRunningPeer = true
		}
	}

	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, true},
		{"the last master", wasMaster, false},
		{"the last master shuts down", rigWithAll(wasMaster, func(r *peerRig) { r.leaving = true }), true},
		{"the last master has restarted", restarted(7, 7), false},
		{"an earlier master has restarted", restarted(6, 7), true},
		{"there has never been a master", restarted(0, 0), true},
	} {
		r := masterlessPeerRig(t)
		rigInMaintenance(r)
		c.vary(r)
		c.check(t, "barred", r.barredByMaintenance())
	}
}

func TestMaintenanceDoesNotBarAMasterWhoseSuccessorSteppedDownWithoutItsRecords(t *testing.T) {
	neverMaster := func(r *peerRig) {
		r.lastEpochAsMaster = 0
		r.log = heartbeat.LogPos{N: 9}
		r.master.Log = heartbeat.LogPos{}
	}

	for _, c := range []peerCase[bool]{
		{"the successor lacks records", rigUnchanged, false},
		{"the successor has all records", func(r *peerRig) { r.master.Log = r.log }, true},
		{"the successor is still opening", func(r *peerRig) { r.master.State = heartbeat.StateOpening }, true},
		{"the successor is silent", rigAfter(6 * time.Second), true},
		{"no successor is known", func(r *peerRig) { r.followed = followedMaster{} }, true},
		{"the log ends in another master's term", func(r *peerRig) { r.log.Epoch = 7 }, true},
		{"this instance has never been master", neverMaster, true},
	} {
		r := followingPeerRig(t)
		rigInMaintenance(r)
		r.lastEpochAsMaster = 6
		r.log = heartbeat.LogPos{Epoch: 6, N: 9}
		r.master.Log = heartbeat.LogPos{Epoch: 6, N: 5}
		r.master.State = heartbeat.StateSlave

		c.vary(r)
		c.check(t, "barred", r.barredByMaintenance())
	}
}

func TestPeerWasRunningAlreadyIfItsFirstPacketIsThatOfASlave(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"a slave", rigUnchanged, true},
		{"a listening peer", func(r *peerRig) { r.slave.State = heartbeat.StateListening }, false},
		{"a later packet", func(r *peerRig) { r.slave.Seq = 3 }, false},
		{"the witness database", rigWithSlaveAsWitness, false},
	} {
		r := masterlessPeerRig(t)
		r.slave.Seq = 0
		c.vary(r)

		r.receiveFrom(r.slave, heartbeat.KindHeartbeat)
		c.check(t, "a running peer was found", r.foundRunningPeer)
	}
}

func TestFailedHealthCheckEndsAClaimDuringMaintenanceToo(t *testing.T) {
	r := claimingPeerRig(t, claimAfterSilence)
	rigInMaintenance(r)

	r.Step(r.now, Health{OK: false})
	if r.state != heartbeat.StateSlave {
		t.Errorf("state = %v, want slave", r.state)
	}
}

func TestDeferredHandoverBeginsOnlyIfTheMasterIsStillUnhealthy(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the check still fails", rigUnchanged, true},
		{"the check passes again", func(r *peerRig) { r.unhealthy = false }, false},
		{"no handover was deferred", func(r *peerRig) { r.maintenance.handoverDeferred = false }, false},
	} {
		r := masterPeerRig(t)
		r.unhealthy = true
		r.maintenance.handoverDeferred = true
		c.vary(r)

		r.Step(r.now, Wake{})
		c.check(t, "hands over", r.handover.active)
	}
}

func TestDeferredHandoverIsDroppedWhenTheTermEnds(t *testing.T) {
	r := masterPeerRig(t)
	rigInMaintenance(r)
	r.Step(r.now, Health{OK: false})

	r.pass(r.timers.Lease)
	r.Step(r.now, Wake{})
	if r.state.Reigns() || r.maintenance.handoverDeferred {
		t.Errorf("after the lease: state = %v, deferred = %v, want neither a term nor a deferred handover",
			r.state, r.maintenance.handoverDeferred)
	}
}
