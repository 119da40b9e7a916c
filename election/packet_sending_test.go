package election

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestNewMasterSendsHeartbeatsMoreOften(t *testing.T) {
	justElected := func(r *peerRig) { r.term.fastHeartbeatsUntil = r.now + time.Second }
	for _, c := range []peerCase[bool]{
		{"an opening master", rigInState(heartbeat.StateOpening), true},
		{"a master just after its election", justElected, true},
		{"an established master", rigUnchanged, false},
		{"the new term is over already", rigWithAll(justElected, rigInState(heartbeat.StateSlave)), false},
	} {
		r := masterPeerRig(t)
		r.heartbeats.next = r.now
		c.vary(r)

		r.tickHeartbeat()
		c.check(t, "the next heartbeat comes early", r.heartbeats.next-r.now < r.timers.Delay/2)
	}
}

func TestHeartbeatIsUnicastUnlessTheRuleForItsStateIsOff(t *testing.T) {
	opening := rigInState(heartbeat.StateOpening)
	slave := rigInState(heartbeat.StateSlave)

	for _, c := range []peerCase[bool]{
		{"an opening master", opening, true},
		{"an opening master with RuleOpening off", rigWithAll(opening, rigWithout(RuleOpening)), false},
		{"a slave", slave, true},
		{"a slave with RuleUnicast off", rigWithAll(slave, rigWithout(RuleUnicast)), false},
		{"a working master with both rules off", rigWithout(RuleOpening | RuleUnicast), true},
	} {
		r := masterPeerRig(t)
		r.heartbeats.next = r.now
		c.vary(r)

		r.tickHeartbeat()
		c.check(t, "unicast", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestOnlyASlavesHeartbeatIsUnicastToPartOfALargeCluster(t *testing.T) {
	for _, c := range []struct {
		state heartbeat.State
		kind  heartbeat.Kind
		want  int
	}{
		{heartbeat.StateSlave, heartbeat.KindHeartbeat, heartbeat.MaxHeard},
		{heartbeat.StateSlave, heartbeat.KindLeave, 64},
		{heartbeat.StateMaster, heartbeat.KindHeartbeat, 64},
	} {
		r := masterlessPeerRig(t)
		rigWithCrowd(r)
		r.state = c.state

		if got := len(r.broadcast(c.kind).To); got != c.want {
			t.Errorf("the %v of a %v goes to %d peers, want %d", c.kind, c.state, got, c.want)
		}
	}
}

func TestPacketIsUnicastOnlyToPeersThatMayBeRunning(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"silent for 19 s", rigAfter(19 * time.Second), true},
		{"silent for 20 s", rigAfter(20 * time.Second), false},
		{"has left", rigWithDepartedSlave, false},
		{"proved dead", rigWithDeadSlave, false},
	} {
		r := masterPeerRig(t)
		c.vary(r)

		r.broadcast(heartbeat.KindHeartbeat)
		c.check(t, "unicast", r.hasSent(heartbeat.KindHeartbeat, r.slave))
	}
}

func TestPacketToOnePeerDoesNotRenewTheMastersOwnVote(t *testing.T) {
	r := masterPeerRig(t)
	rigWithQuorum(r)
	want := r.nextHeartbeat().Seq

	r.sendTo(heartbeat.KindHeartbeat, r.slave.addr)
	if got := r.promise.seq; got != want {
		t.Errorf("the own vote answers packet %d, want the heartbeat to everyone, %d", got, want)
	}
}

func TestExtraPacketsAreLimitedToOnePerTenthOfTheDelay(t *testing.T) {
	r := bootedPeerRig(t)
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
	if _, ok := bootedPeerRig(t).sentAt(0); ok {
		t.Error("an empty place in the list of sent packets counts as packet 0")
	}
}

func TestLateSendFailureDoesNotAffectANewerPacket(t *testing.T) {
	r := masterPeerRig(t)
	old := r.lastSentSeq
	r.lastSentSeq += uint64(len(r.sentPackets)) - 1
	newer := r.nextHeartbeat().Seq

	r.handleSendFailed(old)
	if _, ok := r.sentAt(newer); !ok {
		t.Errorf("packet %d counts as failed after the failure of packet %d", newer, old)
	}
}

func TestUnsentClaimRestartsTheWaitForObjections(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"the claim", rigUnchanged, true},
		{"a packet to one peer", func(r *peerRig) { r.sendTo(heartbeat.KindRefusal, r.slave.addr) }, false},
		{"the claim is not stored yet", func(r *peerRig) { r.claim.stored = false }, false},
		{"the claim is won already", rigInState(heartbeat.StateOpening), false},
	} {
		r := claimingPeerRig(t, claimAfterSilence)
		r.broadcast(heartbeat.KindClaim)
		r.pass(time.Millisecond)
		c.vary(r)

		r.handleSendFailed(r.lastSentSeq)
		c.check(t, "the wait restarts", r.claim.announcedAt == r.now)
	}
}

func TestPrepareIsRepeatedIfAnotherPacketMayOvertakeIt(t *testing.T) {
	toSuccessor := func(r *peerRig) { r.sendTo(heartbeat.KindHeartbeat, r.slave.addr) }
	toOther := func(r *peerRig) { r.sendTo(heartbeat.KindHeartbeat, r.other.addr) }
	multicast := func(r *peerRig) { r.send(heartbeat.KindHeartbeat, true, len(r.recipients)) }

	for _, c := range []peerCase[bool]{
		{"a packet to the successor", toSuccessor, true},
		{"a packet to another peer", toOther, false},
		{"a packet to each of them", rigWithAll(toSuccessor, toOther), true},
		{"a multicast packet", multicast, true},
		{"the regular retry is due", rigWithAll(toSuccessor, rigAfter(50*time.Millisecond)), false},
		{"the master drains already", rigWithAll(toSuccessor, rigInState(heartbeat.StateDraining)), false},
	} {
		r := masterPeerRig(t)
		r.orderHandover(Handover{To: r.slave.Instance})
		c.vary(r)
		r.clearOutput()

		r.repeatHandoverPacket()
		c.check(t, "repeated", r.hasSent(heartbeat.KindPrepare, r.slave))
	}
}

func TestReadyIsRepeatedOnlyWhileItStillApplies(t *testing.T) {
	for _, c := range []peerCase[bool]{
		{"nothing has changed", rigUnchanged, true},
		{"the master drains already", func(r *peerRig) { r.master.State = heartbeat.StateDraining }, false},
		{"this slave has become unhealthy", func(r *peerRig) { r.unhealthy = true }, false},
	} {
		r := followingPeerRig(t)
		r.sendTo(heartbeat.KindReady, r.master.addr)
		r.broadcast(heartbeat.KindHeartbeat)
		c.vary(r)
		r.clearOutput()

		r.repeatHandoverPacket()
		c.check(t, "repeated", r.hasSent(heartbeat.KindReady, r.master))
	}
}

func TestHintedAddressGetsAnOccasionalHeartbeatWhileItIsSilent(t *testing.T) {
	hinted := peerRigAddr(0x30)
	tried := func(r *peerRig) { r.broadcast(heartbeat.KindHeartbeat) }
	answered := func(r *peerRig) { r.meet(0x30) }

	for _, c := range []peerCase[int]{
		{"a new hint", rigUnchanged, 1},
		{"a repeated hint", func(r *peerRig) { r.addHint(hinted) }, 1},
		{"tried 4 s ago", rigWithAll(tried, rigAfter(4*time.Second)), 0},
		{"tried 5 s ago", rigWithAll(tried, rigAfter(5*time.Second)), 1},
		{"a live peer, which gets the heartbeat anyway", answered, 1},
		{"a peer that has long been silent", rigWithAll(answered, rigAfter(time.Minute)), 1},
	} {
		r := masterlessPeerRig(t)
		r.addHint(hinted)
		c.vary(r)

		recipients := r.broadcast(heartbeat.KindHeartbeat).To
		copies := slices.DeleteFunc(recipients, func(a netip.AddrPort) bool { return a != hinted })
		c.check(t, "copies of the heartbeat", len(copies))
	}
}

func TestInvalidHintIsIgnored(t *testing.T) {
	r := bootedPeerRig(t)

	out := r.Step(r.now, Hint{})
	if got := out.Send[0].To; len(got) != 0 {
		t.Errorf("recipients = %v, want none", got)
	}
}

func TestNewHintReplacesTheOldestIfTheListIsFull(t *testing.T) {
	r := bootedPeerRig(t)
	var hints []netip.AddrPort
	for i := range byte(maxHints + 1) {
		hints = append(hints, peerRigAddr(i))
		r.addHint(peerRigAddr(i))
	}

	if got := r.broadcast(heartbeat.KindHeartbeat).To; !slices.Equal(got, hints[1:]) {
		t.Errorf("recipients = %v, want %v", got, hints[1:])
	}
}
