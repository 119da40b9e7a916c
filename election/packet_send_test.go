package election

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

func TestNewMasterSendsHeartbeatsMoreOften(t *testing.T) {
	justElected := func(r *rig) { r.term.fastHeartbeatsUntil = r.now + time.Second }
	for _, c := range []rigCase[bool]{
		{"an opening master", true, withState(heartbeat.StateOpening)},
		{"a master just after its election", true, justElected},
		{"an established master", false, unchanged},
		{"the new term is over already", false, withAll(justElected, withState(heartbeat.StateSlave))},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.heartbeats.next = r.now
			c.vary(r)

			r.tickHeartbeat()
			c.check(t, "the next heartbeat comes early", r.heartbeats.next-r.now < r.timers.Delay/2)
		})
	}
}

func TestHeartbeatIsUnicastUnlessTheRuleForItsStateIsOff(t *testing.T) {
	opening := withState(heartbeat.StateOpening)
	slave := withState(heartbeat.StateSlave)

	for _, c := range []rigCase[bool]{
		{"an opening master", true, opening},
		{"an opening master with rule.Opening off", false, withAll(opening, withoutRule(rule.Opening))},
		{"a slave", true, slave},
		{"a slave with rule.Unicast off", false, withAll(slave, withoutRule(rule.Unicast))},
		{"a working master with both rules off", true, withoutRule(rule.Opening | rule.Unicast)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			r.heartbeats.next = r.now
			c.vary(r)

			r.tickHeartbeat()
			c.check(t, "unicast", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

func TestOnlyASlavesHeartbeatIsUnicastToPartOfALargeCluster(t *testing.T) {
	const allPeers = 2 * maxHeardEntries

	for _, c := range []struct {
		state heartbeat.State
		kind  heartbeat.Kind
		want  int
	}{
		{heartbeat.StateSlave, heartbeat.KindHeartbeat, heartbeat.MaxHeard},
		{heartbeat.StateSlave, heartbeat.KindLeave, allPeers},
		{heartbeat.StateMaster, heartbeat.KindHeartbeat, allPeers},
	} {
		t.Run(fmt.Sprintf("state=%v,kind=%v", c.state, c.kind), func(t *testing.T) {
			r := slaveRig(t)
			withCrowd(r)
			r.state = c.state

			if got := len(r.broadcast(c.kind).To); got != c.want {
				t.Errorf("the %v of a %v goes to %d peers, want %d", c.kind, c.state, got, c.want)
			}
		})
	}
}

func TestPacketIsUnicastOnlyToPeersThatMayBeRunning(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"silent for 19 s", true, withTimePassed(19 * time.Second)},
		{"silent for 20 s", false, withTimePassed(20 * time.Second)},
		{"has left", false, withDepartedSlave},
		{"proved dead", false, withDeadSlave},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := masterRig(t)
			c.vary(r)

			r.broadcast(heartbeat.KindHeartbeat)
			c.check(t, "unicast", r.hasSent(heartbeat.KindHeartbeat, r.b))
		})
	}
}

func TestPacketToOnePeerDoesNotRenewTheMastersOwnVote(t *testing.T) {
	r := masterRig(t)
	r.useQuorum()
	want := r.nextHeartbeat().Seq

	r.sendTo(heartbeat.KindHeartbeat, r.b.addr)
	if got := r.promise.seq; got != want {
		t.Errorf("the own vote answers packet %d, want the heartbeat to everyone, %d", got, want)
	}
}

// The delay is 1 s, so a second extra packet is allowed 100 ms after the first.
func TestExtraPacketsAreLimitedToOnePerTenthOfTheDelay(t *testing.T) {
	r := bootedRig(t)
	for _, step := range []struct {
		wait time.Duration
		want int
	}{
		{time.Millisecond, 1},
		{99 * time.Millisecond, 0},
		{time.Millisecond, 1},
	} {
		r.pass(step.wait)
		r.clearOutput()

		r.sendRateLimited(heartbeat.KindHeartbeat)
		if got := len(r.out.Send); got != step.want {
			t.Errorf("at %v: %d packets were sent, want %d", r.now, got, step.want)
		}
	}
}

func TestSequenceNumberZeroNamesNoPacket(t *testing.T) {
	if _, ok := bootedRig(t).sentAt(0); ok {
		t.Error("an empty place in the list of sent packets counts as packet 0")
	}
}

// Sent packets are kept in a ring. The newer packet has taken the place of the old one when that is reported as failed.
func TestLateSendFailureDoesNotAffectANewerPacket(t *testing.T) {
	r := masterRig(t)
	old := r.lastSentSeq
	r.lastSentSeq += uint64(len(r.sentPackets)) - 1
	newer := r.nextHeartbeat().Seq

	r.handleSendFailed(old)
	if _, ok := r.sentAt(newer); !ok {
		t.Errorf("packet %d counts as failed after the failure of packet %d", newer, old)
	}
}

// The last packet of a claimer could not be sent. If that was the claim, no peer has had a chance to object.
func TestUnsentClaimRestartsTheWaitForObjections(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the claim", true, unchanged},
		{"a packet to one peer", false, func(r *rig) { r.sendTo(heartbeat.KindRefusal, r.b.addr) }},
		{"the claim is not stored yet", false, func(r *rig) { r.claim.stored = false }},
		{"the claim is won already", false, withState(heartbeat.StateOpening)},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := claimingRig(t, claimAfterSilence)
			r.broadcast(heartbeat.KindClaim)
			r.pass(time.Millisecond)
			c.vary(r)

			r.handleSendFailed(r.lastSentSeq)
			c.check(t, "the wait restarts", r.claim.announcedAt == r.now)
		})
	}
}

// The machine remembers its last 1,024 packets, so of 1,100 those from number 77 on.
func TestOnlyARecentPacketThatWasSentToEveryoneRenewsTheLease(t *testing.T) {
	m := newRig(t, rigConfig(), State{}, time.Hour)
	for range 1100 {
		m.packetsInUse, m.recipients = 0, m.recipients[:0]
		m.sendEverywhere(heartbeat.KindHeartbeat)
	}
	for seq, want := range map[uint64]bool{0: false, 1: false, 76: false, 77: true, 1100: true, 1101: false} {
		if _, ok := m.sentAt(seq); ok != want {
			t.Errorf("packet %d of 1100 is known: %v, want %v", seq, ok, want)
		}
	}

	// A packet that could not be sent does not count, so the lease runs from the one before.
	m.handleSendFailed(1100)
	if _, ok := m.sentAt(1100); ok {
		t.Error("a packet that failed proves something")
	}

	m.state, m.term.epoch = heartbeat.StateMaster, 1
	if got := m.leaseUntil(); got != m.now+m.timers.Lease {
		t.Errorf("lease until %v, want it from the packet before", got)
	}

	m.now++
	m.sendTo(heartbeat.KindGrant, netip.AddrPort{}) // one peer got it, not everyone
	if got := m.leaseUntil(); got != m.now-1+m.timers.Lease {
		t.Errorf("lease until %v, want it from the last heartbeat to everyone", got)
	}

	// If all packets have failed, there is no lease.
	m.now--
	for seq := range uint64(1100) {
		m.handleSendFailed(seq)
	}
	if got := m.leaseUntil(); got != 0 {
		t.Errorf("lease until %v although nothing left", got)
	}
}
