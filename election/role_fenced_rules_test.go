package election

import (
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// fence records that a fence command runs for the peer.
func (m *roleRig) fence(p *peer) {
	m.fenceTargets = append(m.fenceTargets, FenceBegan{Name: p.Name})
}

func TestPeerIsBeingFencedWhileACommandRunsForItsNameOrAddress(t *testing.T) {
	check := roleCheck(t, nil, func(m *roleRig) bool { return m.isBeingFenced(m.b) })
	fenceAddress := func(m *roleRig) {
		m.fenceTargets = []FenceBegan{{Name: "former", Address: m.b.Cache.Addr().String()}}
	}

	check("the command has its name", true, func(m *roleRig) { m.fence(m.b) })
	check("the command has its address", true, fenceAddress)
	check("the command is for another peer", false, func(m *roleRig) { m.fence(m.c) })
	check("the address is loopback", false, func(m *roleRig) {
		m.b.Cache = netip.MustParseAddrPort("127.0.0.1:2711")
		fenceAddress(m)
	})
	check("the command has ended", false, func(m *roleRig) {
		m.fence(m.b)
		m.handleFenceEnded(FenceBegan{Name: "b"})
	})
}

func TestFenceNoticeNamesARunningPeerThatWasRequested(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.lead()
		m.fence(m.c)
	}, func(m *roleRig) string {
		m.sendFenceNotice(m.b, m.b.Resigned.Heir)
		if len(m.out.Send) == 0 {
			return "no notice"
		}
		return m.nameOf(m.out.Send[0].Packet.Resigned.Heir)
	})

	check("any successor was requested", "c", nil)
	check("the fenced peer was requested", "c", func(m *roleRig) { m.b.Resigned.Heir = m.c.Instance })
	check("another peer was requested", "no notice", func(m *roleRig) { m.b.Resigned.Heir = m.b.Instance })
	check("the fenced peer is silent", "no notice", func(m *roleRig) { m.mute(m.c) })
}

func TestOnlyItsMastersFenceNoticeEndsTheRequestOfASlave(t *testing.T) {
	check := roleCheck(t, func(m *roleRig) {
		m.follow()
		m.requestHandover(heartbeat.InstanceID{}, true)
		m.b.Resigned.Heir = m.c.Instance
	}, func(m *roleRig) string {
		m.handleFenceNotice(&m.b.Packet)
		if !m.pendingRequest.master.IsZero() {
			return "pending"
		}
		return "fails for " + m.event(EventHandoverFails).Name
	})

	check("any successor was requested", "fails for c", nil)
	check("the fenced peer was requested", "fails for c", func(m *roleRig) { m.requestHandover(m.c.Instance, true) })
	check("this instance is fenced", "fails for a", func(m *roleRig) { m.b.Resigned.Heir = m.cfg.Self })
	check("the fenced peer is unknown", "fails for the successor", func(m *roleRig) { m.b.Resigned.Heir[0] = 9 })
	check("another peer was requested", "pending", func(m *roleRig) { m.requestHandover(m.cfg.Self, true) })
	check("the heartbeat names no peer", "pending", func(m *roleRig) { m.b.Resigned = heartbeat.Resignation{} })
	check("the packet is a PREPARE", "pending", func(m *roleRig) { m.b.Kind = heartbeat.KindPrepare })
	check("the sender has resigned", "pending", func(m *roleRig) { m.b.State = heartbeat.StateSlave })
	check("the request went to another master", "pending", func(m *roleRig) { m.pendingRequest.master[0] = 9 })
}

func TestFailedHandoverNamesTheFenceCommandThatPreventedIt(t *testing.T) {
	m := newRoleRig(t)
	m.lead()
	m.fence(m.b)

	m.orderHandover(Handover{To: m.b.Instance})
	if got, want := m.event(EventHandoverFails).Detail, fenceRunsText("b"); got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}
