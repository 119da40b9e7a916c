package election

import (
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestPeerIsBeingFencedWhileACommandRunsForItsNameOrAddress(t *testing.T) {
	fenceAddress := func(r *rig) {
		r.fenceTargets = []FenceBegan{{Name: "former", Address: r.b.Cache.Addr().String()}}
	}

	for _, c := range []rigCase[bool]{
		{"the command has its name", true, func(r *rig) { r.fence(r.b) }},
		{"the command has its address", true, fenceAddress},
		{"the command is for another peer", false, func(r *rig) { r.fence(r.c) }},
		{"the address is loopback", false, func(r *rig) {
			r.b.Cache = netip.MustParseAddrPort("127.0.0.1:2711")
			fenceAddress(r)
		}},
		{"the command has ended", false, func(r *rig) {
			r.fence(r.b)
			r.handleFenceEnded(FenceBegan{Name: "b"})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)

			c.check(t, "is being fenced", r.isBeingFenced(r.b))
		})
	}
}

// The slave b has requested a handover, to the peer in Resigned.Heir or to any. A fence command runs for c. The master
// sends b a notice if that is why the request fails.
func TestFenceNoticeNamesARunningPeerThatWasRequested(t *testing.T) {
	outcome := func(r *rig) string {
		r.sendFenceNotice(r.b, r.b.Resigned.Heir)
		if len(r.out.Send) == 0 {
			return "no notice"
		}
		return r.nameOf(r.out.Send[0].Packet.Resigned.Heir)
	}

	for _, c := range []rigCase[string]{
		{"any successor was requested", "c", unchanged},
		{"the fenced peer was requested", "c", func(r *rig) { r.b.Resigned.Heir = r.c.Instance }},
		{"another peer was requested", "no notice", func(r *rig) { r.b.Resigned.Heir = r.b.Instance }},
		{"the fenced peer is silent", "no notice", func(r *rig) { r.silence(r.c) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			r.fence(r.c)
			c.vary(r)
			r.clearOutput()

			c.check(t, "peer in the notice", outcome(r))
		})
	}
}

// This slave has requested a handover to any peer. A heartbeat of its master b names c in Resigned.Heir, which means
// that a fence command runs for c.
func TestOnlyItsMastersFenceNoticeEndsTheRequestOfASlave(t *testing.T) {
	outcome := func(r *rig) string {
		r.handleFenceNotice(&r.b.Packet)
		if !r.pendingRequest.master.IsZero() {
			return "pending"
		}
		return "fails for " + r.event(EventHandoverFails).Name
	}

	for _, c := range []rigCase[string]{
		{"any successor was requested", "fails for c", unchanged},
		{"the fenced peer was requested", "fails for c", func(r *rig) { r.requestHandover(r.c.Instance, withForce) }},
		{"this instance is fenced", "fails for a", func(r *rig) { r.b.Resigned.Heir = r.cfg.Self }},
		{"the fenced peer is unknown", "fails for the successor", func(r *rig) { r.b.Resigned.Heir[0] = 9 }},
		{"another peer was requested", "pending", func(r *rig) { r.requestHandover(r.cfg.Self, withForce) }},
		{"the heartbeat names no peer", "pending", func(r *rig) { r.b.Resigned = heartbeat.Resignation{} }},
		{"the packet is a PREPARE", "pending", func(r *rig) { r.b.Kind = heartbeat.KindPrepare }},
		{"the sender has resigned", "pending", func(r *rig) { r.b.State = heartbeat.StateSlave }},
		{"the request went to another master", "pending", func(r *rig) { r.pendingRequest.master[0] = 9 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.follow(r.b)
			r.requestHandover(heartbeat.InstanceID{}, withForce)
			r.b.Resigned.Heir = r.c.Instance
			c.vary(r)
			r.clearOutput()

			c.check(t, "request", outcome(r))
		})
	}
}

func TestFailedHandoverNamesTheFenceCommandThatPreventedIt(t *testing.T) {
	r := logRig(t)
	r.leadWithAllVotes()
	r.fence(r.b)

	r.orderHandover(Handover{To: r.b.Instance})
	if got, want := r.event(EventHandoverFails).Detail, fenceRunsText("b"); got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}
