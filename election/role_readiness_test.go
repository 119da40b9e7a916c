package election_test

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// TestReadyGoesFirst: a slave that cannot do the work well takes over after the others,
// whatever its position, and before nobody does.
func TestReadyGoesFirst(t *testing.T) {
	for _, why := range []heartbeat.Reasons{0, heartbeat.ReasonStarting, heartbeat.ReasonCommand, heartbeat.ReasonHealth} {
		w, n, m := following(t)
		b := w.fake(low)
		b.p.Position, b.p.Flags = 1, heartbeat.FlagCandidate
		if b.p.Reasons = why; why != 0 {
			b.p.Traits, b.p.Flags = heartbeat.TraitTold|heartbeat.TraitReasons, b.p.Flags|heartbeat.FlagUnhealthy
		}
		b.send(heartbeat.KindHeartbeat)
		m.send(heartbeat.KindHeartbeat)
		v := n.m.View(w.now)
		if got, want := v.Position, map[bool]int{true: 2, false: 1}[why == 0]; got != want {
			t.Errorf("beside a slave with position 1 and reasons %b: place %d, want %d", why, got, want)
		}
		for _, p := range v.Peers {
			if p.ID == b.id() && (p.Why != why || p.Eligible != (why != heartbeat.ReasonHealth)) {
				t.Errorf("reasons %b: %+v", why, p)
			}
		}
	}
}

// TestReadinessIsSent: the reasons go out with each heartbeat, and to earlier releases
// as an unhealthy instance.
func TestReadinessIsSent(t *testing.T) {
	w, n, _ := following(t)
	n.step(election.Readiness{Unready: heartbeat.ReasonDisk})
	n.step(election.Health{OK: false})
	w.run(2 * delay)
	p := n.last(heartbeat.KindHeartbeat)
	if want := heartbeat.ReasonDisk | heartbeat.ReasonHealth; p.Reasons != want || p.Why() != want || n.m.View(w.now).Why != want || !p.Flags.Has(heartbeat.FlagUnhealthy) {
		t.Errorf("sent %b, flags %b; want reasons %b", p.Reasons, p.Flags, want)
	}
	n.step(election.Readiness{})
	n.step(election.Health{OK: true})
	w.run(2 * delay)
	if p := n.last(heartbeat.KindHeartbeat); p.Why() != 0 || p.Flags.Has(heartbeat.FlagUnhealthy) {
		t.Errorf("ready again: sent %b, flags %b", p.Reasons, p.Flags)
	}
}

// The peers must not take a new master's service for working before its health check has passed.
func TestNewMasterAwaitsItsCheck(t *testing.T) {
	slaves, slave, _ := following(t)
	slave.step(election.Readiness{AwaitsCheck: true})
	slaves.run(2 * delay)
	if got := slave.last(heartbeat.KindHeartbeat).Reasons; got != 0 {
		t.Errorf("a slave sent the reasons %b", got)
	}
	w, n, _, _ := reigning(t)
	for _, awaits := range []bool{true, false} {
		n.step(election.Readiness{AwaitsCheck: awaits})
		w.run(2 * delay)
		if got := n.last(heartbeat.KindHeartbeat).Reasons.Has(heartbeat.ReasonStarting); got != awaits {
			t.Errorf("the master awaits its check: %v; it says that it is starting: %v", awaits, got)
		}
	}
}

// TestUnreadyClaimsLast: a claim carries no reasons, so one of an instance that cannot do the
// work well has the last place, and gives way to that of any other.
func TestUnreadyClaimsLast(t *testing.T) {
	for _, why := range []heartbeat.Reasons{0, heartbeat.ReasonCommand} {
		w, n, _ := following(t, func(c *election.Config, _ *election.State) { c.Position = 1 })
		n.step(election.Readiness{Unready: why})
		n.until(claiming, 10*time.Second)
		w.run(flight)
		if got, want := n.last(heartbeat.KindClaim).Order.Position, map[bool]uint16{true: 1}[why == 0]; got != want {
			t.Errorf("reasons %b: it claims with position %d, want %d", why, got, want)
		}
	}
}

// TestHandOverToReady: a planned hand-over waits for a slave that will be ready, and
// without a name does not choose one that is worse off than this master.
func TestHandOverToReady(t *testing.T) {
	w, n, a, b := reigning(t, func(c *election.Config, _ *election.State) { c.HandoverWait = 4 * down })
	unready := func(why heartbeat.Reasons) {
		for _, f := range []*fake{a, b} {
			f.p.Traits, f.p.Reasons = heartbeat.TraitTold|heartbeat.TraitReasons, why
			f.send(heartbeat.KindHeartbeat)
		}
		w.run(flight)
		n.clear()
	}
	unready(heartbeat.ReasonDisk)
	if err := n.m.CanHandOver(w.now, heartbeat.InstanceID{}); err != election.ErrNoHeir {
		t.Errorf("to slaves without a disk: %v", err)
	}
	if n.step(election.Handover{}); n.eventTypes() != "handover handover.failed" {
		t.Errorf("to slaves without a disk: %q", n.eventTypes())
	}
	unready(heartbeat.ReasonStarting)
	n.step(election.Handover{To: b.id()})
	if w.run(delay); strings.Contains(n.kinds(), "prepare") {
		t.Error("a slave was asked that is still starting")
	}
	for range 5 * down / delay {
		for _, f := range []*fake{a, b} {
			f.send(heartbeat.KindHeartbeat)
		}
		w.run(delay)
	}
	if strings.Contains(n.kinds(), "prepare") || !strings.Contains(n.eventTypes(), "handover.failed") {
		t.Errorf("a slave that never gets ready: sent %q, events %q; want that the master works on", n.kinds(), n.eventTypes())
	}
	n.step(election.Handover{To: b.id()})
	unready(0)
	if w.run(delay); !strings.Contains(n.kinds(), "prepare") {
		t.Error("a slave that is ready was not asked")
	}
}
