package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOnlyAFinalRemovalRemovesAMemberForGood(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was removed", true, func(r *rig) { r.remove(r.self()) }},
		{"it was declared gone", false, func(r *rig) { r.declareGone(r.self()) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "is removed", r.View(r.now).Removed)
		})
	}
}

// The peers b and c are silent, and c is removed from the cluster. r.d is the peer that the case checks.
func TestSilentPeerCountsAsLeftWhenItsRemovalIsNews(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the removal is news", true, unchanged},
		{"it was known before", false, func(r *rig) { r.remove(r.c) }},
		{"the peer is heard", false, func(r *rig) { r.c.heardAt = r.now }},
		{"it names another peer", false, func(r *rig) { r.d = r.b }},
		{"a goodbye of another peer stays valid", true, func(r *rig) {
			r.d = r.b
			r.b.left = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.c
			r.silence(r.b, r.c)
			c.vary(r)

			r.setMembers(Members{Removals: []Removal{{Member: voterSeatNamed("c").Machine(), Final: true}}})
			c.check(t, "has left", r.d.left)
		})
	}
}

func TestRemovedMasterWorksOnUntilAPeerCanTakeOver(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a peer can take over", true, unchanged},
		{"that peer is drained", false, func(r *rig) { r.b.Flags |= heartbeat.FlagDrained }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.lead(r.b)
			r.remove(r.self())
			r.silence(r.c)
			c.vary(r)

			r.handOverIfRemoved()
			c.check(t, "hands over", len(r.out.Events) > 0 || r.handover.isActive())
		})
	}
}

// This instance was removed, and the voters have stored a list without it. Their later silence does not bring it back.
func TestRemovedInstanceStaysAtFaultWhenTheVotersFallSilent(t *testing.T) {
	r := quorumRig(t)
	r.storeEverywhere(votersNamed(2, "bc"))
	r.remove(r.self())
	r.checkFault()

	r.silence(r.b, r.c)
	r.checkFault()

	if got := r.View(r.now).Fault; got != removedMessage {
		t.Errorf("fault = %q, want %q", got, removedMessage)
	}
}

// The peers b and c are silent, and an operator forgets c. This instance sends a goodbye on its behalf, three times.
func TestForgetSaysGoodbyeOnlyForTheNamedPeerThatHasVanished(t *testing.T) {
	for _, c := range []rigCase[int]{
		{"it has vanished", 3, unchanged},
		{"it is heard", 0, func(r *rig) { r.c.heardAt = r.now }},
		{"it has left", 0, func(r *rig) { r.c.left = true }},
		{"it has never been in contact", 0, func(r *rig) { r.c.hadTwoWayContact = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.silence(r.b, r.c)
			c.vary(r)

			r.forget("c")
			c.check(t, "goodbyes", len(r.out.Send))
		})
	}
}

// The peer b has left, and an operator forgets the silent c. An instance that is solo waits for no peers at its start.
func TestInstanceThatForgetsItsLastPeerStartsAloneNextTime(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the other peer has left", true, unchanged},
		{"it still runs", false, func(r *rig) { r.b.left = false }},
		{"an earlier process of it said no goodbye", true, func(r *rig) { r.silence(r.add("b")) }},
		{"only the database remains", true, func(r *rig) { r.addDatabase() }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.b.left = true
			r.silence(r.c)
			c.vary(r)

			r.forget("c")
			c.check(t, "is solo", r.disk.Solo)
		})
	}
}
