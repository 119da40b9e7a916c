package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestOnlyAFinalRemovalRemovesAMemberForGood(t *testing.T) {
	isRemoved := func(s *voterScene) bool { return s.View(s.now).Removed }
	checkVoterCases(t, nil, isRemoved, []voterCase[bool]{
		{"it was removed", true, func(s *voterScene) { s.remove(s.self()) }},
		{"it was declared gone", false, func(s *voterScene) { s.declareGone(s.self()) }},
	})
}

func TestSilentPeerCountsAsLeftWhenItsRemovalIsNews(t *testing.T) {
	hasLeft := func(s *voterScene) bool {
		s.setMembers(Members{Removals: []Removal{{Member: voterSeatNamed("c").Machine(), Final: true}}})
		return s.d.left
	}
	given := func(s *voterScene) {
		s.d = s.c
		s.silence(s.b, s.c)
	}

	checkVoterCases(t, given, hasLeft, []voterCase[bool]{
		{"the removal is news", true, nil},
		{"it was known before", false, func(s *voterScene) { s.remove(s.c) }},
		{"the peer is heard", false, func(s *voterScene) { s.c.heardAt = s.now }},
		{"it names another peer", false, func(s *voterScene) { s.d = s.b }},
		{"a goodbye of another peer stays valid", true, func(s *voterScene) {
			s.d = s.b
			s.b.left = true
		}},
	})
}

func TestRemovedMasterWorksOnUntilAPeerCanTakeOver(t *testing.T) {
	given := func(s *voterScene) {
		s.lead(s.b)
		s.remove(s.self())
		s.silence(s.c)
	}
	handsOver := func(s *voterScene) bool {
		s.handOverIfRemoved()
		return len(s.out.Events) > 0 || s.handover.active
	}

	checkVoterCases(t, given, handsOver, []voterCase[bool]{
		{"a peer can take over", true, nil},
		{"that peer is drained", false, func(s *voterScene) { s.b.Flags |= heartbeat.FlagDrained }},
	})
}

func TestRemovedInstanceStaysAtFaultWhenTheVotersFallSilent(t *testing.T) {
	s := newVoterScene(t)
	s.storeEverywhere(votersNamed(2, "bc"))
	s.remove(s.self())
	s.checkFault()

	s.silence(s.b, s.c)
	s.checkFault()

	if got := s.View(s.now).Fault; got != removedMessage {
		t.Errorf("fault = %q, want %q", got, removedMessage)
	}
}

func TestForgetSaysGoodbyeOnlyForTheNamedPeerThatHasVanished(t *testing.T) {
	given := func(s *voterScene) { s.silence(s.b, s.c) }
	goodbyes := func(s *voterScene) int {
		s.forget("c")
		return len(s.out.Send)
	}

	checkVoterCases(t, given, goodbyes, []voterCase[int]{
		{"it has vanished", 3, nil},
		{"it is heard", 0, func(s *voterScene) { s.c.heardAt = s.now }},
		{"it has left", 0, func(s *voterScene) { s.c.left = true }},
		{"it has never been in contact", 0, func(s *voterScene) { s.c.hadTwoWayContact = false }},
	})
}

func TestInstanceThatForgetsItsLastPeerStartsAloneNextTime(t *testing.T) {
	given := func(s *voterScene) {
		s.b.left = true
		s.silence(s.c)
	}
	isSolo := func(s *voterScene) bool {
		s.forget("c")
		return s.disk.Solo
	}

	checkVoterCases(t, given, isSolo, []voterCase[bool]{
		{"the other peer has left", true, nil},
		{"it still runs", false, func(s *voterScene) { s.b.left = false }},
		{"an earlier process of it said no goodbye", true, func(s *voterScene) { s.silence(s.add("b")) }},
		{"only the database remains", true, func(s *voterScene) { s.addDatabase() }},
	})
}
