package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The master has sent PREPARE to its successor b, and then sends the packet that the case names. If that arrives first,
// b drops the PREPARE as outdated.
func TestPrepareIsRepeatedIfAnotherPacketMayOvertakeIt(t *testing.T) {
	toSuccessor := func(r *rig) { r.sendTo(heartbeat.KindHeartbeat, r.b.addr) }
	toOther := func(r *rig) { r.sendTo(heartbeat.KindHeartbeat, r.c.addr) }
	multicast := func(r *rig) { r.send(heartbeat.KindHeartbeat, true, len(r.recipients)) }

	for _, c := range []rigCase[bool]{
		{"a packet to the successor", true, toSuccessor},
		{"a packet to another peer", false, toOther},
		{"a packet to each of them", true, withAll(toSuccessor, toOther)},
		{"a multicast packet", true, multicast},
		{"the regular retry is due", false, withAll(toSuccessor, withTimePassed(50*time.Millisecond))},
		{"the master drains already", false, withAll(toSuccessor, (*rig).stopWork)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.orderHandover(Handover{To: r.b.Instance})
			c.vary(r)
			r.clearOutput()

			r.repeatHandoverPacket()
			c.check(t, "repeated", r.hasSent(heartbeat.KindPrepare, r.b))
		})
	}
}

// This slave has answered READY and then sent a heartbeat. If that arrives first, the master drops the READY.
func TestReadyIsRepeatedOnlyWhileItStillApplies(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"nothing has changed", true, unchanged},
		{"the master drains already", false, func(r *rig) { r.master.State = heartbeat.StateDraining }},
		{"this slave has become unhealthy", false, func(r *rig) { r.unhealthy = true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := followingRig(t)
			r.sendTo(heartbeat.KindReady, r.master.addr)
			r.broadcast(heartbeat.KindHeartbeat)
			c.vary(r)
			r.clearOutput()

			r.repeatHandoverPacket()
			c.check(t, "repeated", r.hasSent(heartbeat.KindReady, r.master))
		})
	}
}
