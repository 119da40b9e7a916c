package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func withMaintenance(r *rig) { r.maintenance.until = r.now + time.Hour }

func TestExpiredMaintenanceIsReportedOnce(t *testing.T) {
	r := followingRig(t)
	r.Step(r.now, SetMaintenance{For: time.Second})

	for _, want := range []int{1, 0} {
		r.pass(time.Second)
		r.Step(r.now, Wake{})
		if got := r.eventCount(EventMaintenance); got != want {
			t.Errorf("%d events report the end of the maintenance, want %d", got, want)
		}
	}
}

// This slave knows version 5 of the maintenance window, which has ended. A heartbeat of b has an active window.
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
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.maintenance.version = 5
			r.b.Maintenance = c.window

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			if got := r.inMaintenance(); got != c.want {
				t.Errorf("in maintenance = %v, want %v", got, c.want)
			}
		})
	}
}

func TestMaintenanceOrderIsReportedIfItChangesAWindow(t *testing.T) {
	r := followingRig(t)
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
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, c.kind)

			r.Step(r.now, SetMaintenance{For: c.length})
			if r.state != c.want {
				t.Errorf("state = %v, want %v", r.state, c.want)
			}
		})
	}
}

// A maintenance keeps the master where it is, so only the last master may claim during it.
func TestMaintenanceBarsAllButTheLastMaster(t *testing.T) {
	wasMaster := func(r *rig) { r.lastMaster = r.cfg.Self }
	restarted := func(ownEpoch, lastEpoch uint64) func(*rig) {
		return func(r *rig) {
			r.epochBeforeRestart = ownEpoch
			r.disk.Reigned = lastEpoch
			r.foundRunningPeer = true
		}
	}

	for _, c := range []rigCase[bool]{
		{"a slave", true, unchanged},
		{"the last master", false, wasMaster},
		{"the last master shuts down", true, withAll(wasMaster, func(r *rig) { r.leaving = true })},
		{"the last master has restarted", false, restarted(7, 7)},
		{"an earlier master has restarted", true, restarted(6, 7)},
		{"there has never been a master", true, restarted(0, 0)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			withMaintenance(r)
			c.vary(r)
			c.check(t, "barred", r.barredByMaintenance())
		})
	}
}

// This instance was master in the epoch 6, and has 9 records. Its successor r.master has stepped down with only 5. This
// instance may claim despite the maintenance, because the other records would be lost.
func TestMaintenanceDoesNotBarAMasterWhoseSuccessorSteppedDownWithoutItsRecords(t *testing.T) {
	neverMaster := func(r *rig) {
		r.lastEpochAsMaster = 0
		r.log = heartbeat.LogPos{N: 9}
		r.master.Log = heartbeat.LogPos{}
	}

	for _, c := range []rigCase[bool]{
		{"the successor lacks records", false, unchanged},
		{"the successor has all records", true, func(r *rig) { r.master.Log = r.log }},
		{"the successor is still opening", true, func(r *rig) { r.master.State = heartbeat.StateOpening }},
		{"the successor is silent", true, withTimePassed(6 * time.Second)},
		{"no successor is known", true, func(r *rig) { r.followed = followedMaster{} }},
		{"the log ends in another master's term", true, func(r *rig) { r.log.Epoch = 7 }},
		{"this instance has never been master", true, neverMaster},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t) // The last term had the epoch 7.
			withMaintenance(r)
			r.lastEpochAsMaster = 6
			r.log = heartbeat.LogPos{Epoch: 6, N: 9}
			r.master.Log = heartbeat.LogPos{Epoch: 6, N: 5}
			r.master.State = heartbeat.StateSlave

			c.vary(r)
			c.check(t, "barred", r.barredByMaintenance())
		})
	}
}

// A peer that has just started would be in the state listening.
func TestPeerWasRunningAlreadyIfItsFirstPacketIsThatOfASlave(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave", true, unchanged},
		{"a listening peer", false, func(r *rig) { r.b.State = heartbeat.StateListening }},
		{"a later packet", false, func(r *rig) { r.b.Seq = 3 }},
		{"the witness database", false, withSlaveAsWitness},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := slaveRig(t)
			r.b.Seq = 0 // No packet of b has arrived yet.
			c.vary(r)

			r.receiveFrom(r.b, heartbeat.KindHeartbeat)
			c.check(t, "a running peer was found", r.foundRunningPeer)
		})
	}
}

func TestFailedHealthCheckEndsAClaimDuringMaintenanceToo(t *testing.T) {
	r := claimingRig(t, claimAfterSilence)
	withMaintenance(r)

	r.Step(r.now, Health{OK: false})
	if r.state != heartbeat.StateSlave {
		t.Errorf("state = %v, want slave", r.state)
	}
}

// The master's health check has failed during a maintenance, which deferred the handover. The maintenance is over.
func TestDeferredHandoverBeginsOnlyIfTheMasterIsStillUnhealthy(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the check still fails", true, unchanged},
		{"the check passes again", false, func(r *rig) { r.unhealthy = false }},
		{"no handover was deferred", false, func(r *rig) { r.maintenance.handoverDeferred = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.unhealthy = true
			r.maintenance.handoverDeferred = true
			c.vary(r)

			r.Step(r.now, Wake{})
			c.check(t, "hands over", r.handover.isActive())
		})
	}
}

// A maintenance defers the handover of an unhealthy master. Then the master's lease runs out.
func TestDeferredHandoverIsDroppedWhenTheTermEnds(t *testing.T) {
	r := masterRig(t)
	withMaintenance(r)
	r.Step(r.now, Health{OK: false})

	r.pass(r.timers.Lease)
	r.Step(r.now, Wake{})
	if r.state.Reigns() || r.maintenance.handoverDeferred {
		t.Errorf("after the lease: state = %v, deferred = %v, want neither a term nor a deferred handover",
			r.state, r.maintenance.handoverDeferred)
	}
}
