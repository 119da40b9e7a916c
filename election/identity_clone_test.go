package election

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestIdentitiesShareAnIDWhateverTheirMarks(t *testing.T) {
	for _, c := range []struct {
		one, other Identity
		want       bool
	}{
		{"0a0b0c0d-0001", "0a0b0c0d-0002", true},
		{"0a0b0c0d-0001", "0a0b0c0e-0001", false},
		{"0a0b0c0d-0001", "", false},
		{"", "0a0b0c0d-0001", false},
		{"", "", false},
	} {
		if got := c.one.SameID(c.other); got != c.want {
			t.Errorf("%q.SameID(%q) = %v, want %v", c.one, c.other, got, c.want)
		}
	}
}

func TestPeerWithoutAMarkHasNoIdentity(t *testing.T) {
	hasIdentity := func(s *voterScene) bool { return s.b.identity() != "" }
	checkVoterCases(t, nil, hasIdentity, []voterCase[bool]{
		{"it has a mark", true, nil},
		{"it has none", false, func(s *voterScene) { s.b.Mark = 0 }},
	})
}

func TestRenamedContainerWithoutAgreedVotersGetsANewID(t *testing.T) {
	before := State{MaxEpoch: 4, Reigned: 3, Granted: 4, Mark: 7, ID: "old"}
	want := State{MaxEpoch: 4, Reigned: 3}

	if got, keepsID := before.Renamed(true); got != want || keepsID {
		t.Errorf("Renamed = %+v, %v, want %+v, false", got, keepsID, want)
	}
}

func TestFirstPacketOfARenamedInstanceExplainsItsMissingName(t *testing.T) {
	given := func(s *voterScene) {
		s.silence(s.c)
		s.packet, s.from = s.firstPacketOf("d")
		s.packet.Former = s.c.seat().Node
	}
	isMissed := func(s *voterScene) bool {
		s.receive(&s.packet, s.from)
		return slices.Contains(s.View(s.now).Missing, "c")
	}

	checkVoterCases(t, given, isMissed, []voterCase[bool]{
		{"the packet names the silent peer", false, nil},
		{"it names no former id, and the peer's id begins with zeros", true, func(s *voterScene) {
			s.packet.Former = [4]byte{}
			s.c.Node = heartbeat.NodeID{}
		}},
		{"another instance was renamed afterwards", false, func(s *voterScene) {
			s.receive(&s.packet, s.from)
			s.packet, s.from = s.firstPacketOf("e")
			s.packet.Former = voterSeatNamed("f").Node
		}},
		{"the peer has sent again since the first packet, so it was cloned", true, func(s *voterScene) {
			s.receive(&s.packet, s.from)
			s.markRenamedPeer(s.c, &s.c.Packet)
			s.packet.Seq++
		}},
	})
}

// addTwin adds the peer d, which has this instance's id under the name z, and another mark.
func (s *voterScene) addTwin() {
	s.d = s.add("z")
	s.d.Node = s.cfg.Node
	s.d.Mark = 2
}

func TestTwinsAreRunningPeersWithThisIDAndAnotherName(t *testing.T) {
	twins := func(s *voterScene) string { return strings.Join(s.View(s.now).Twins, " ") }
	checkVoterCases(t, (*voterScene).addTwin, twins, []voterCase[string]{
		{"the peer is in contact", "z", nil},
		{"it has this name too", "", func(s *voterScene) { s.d.Name = "a" }},
		{"it was removed", "", func(s *voterScene) { s.remove(s.d) }},
		{"it is silent", "", func(s *voterScene) { s.silence(s.d) }},
		{"it misses our packets, but sends steadily", "z", func(s *voterScene) { s.deafen(s.d) }},
		{"its packets came in one burst", "", func(s *voterScene) {
			s.deafen(s.d)
			s.d.firstHeardAt = s.now - time.Second
		}},
	})
}

// effectsOnIdentity runs act, and describes what that has done to this instance's identity and state.
func (s *voterScene) effectsOnIdentity(act func()) string {
	node := s.cfg.Node
	mark := s.disk.Mark
	state := s.state
	act()

	var facts voterFacts
	facts.add("reported", s.hasEmitted(EventClone))
	facts.add("new id", s.cfg.Node != node)
	facts.add("new mark", s.disk.Mark != mark)
	facts.add("at fault", s.state == heartbeat.StateFault)
	facts.add("slave", s.state == heartbeat.StateSlave && s.state != state)
	return facts.String()
}

func (s *voterScene) effectsOfFaultCheck() string { return s.effectsOnIdentity(s.checkFault) }

func TestOnlyOneOfTwoInstancesWithOneNameVotes(t *testing.T) {
	given := func(s *voterScene) {
		s.d = s.add("a")
		s.d.Mark = 2
		s.d.Position = 1
	}

	checkVoterCases(t, given, (*voterScene).effectsOfFaultCheck, []voterCase[string]{
		{"the peer goes first", "reported, at fault", nil},
		{"it has the same mark too", "reported, new mark, at fault", func(s *voterScene) { s.d.Mark = 1 }},
		{"it was reported before", "at fault", func(s *voterScene) { s.d.cloneReported = true }},
		{"this instance goes first", "reported", func(s *voterScene) {
			s.cfg.Position = 1
			s.d.Position = 2
		}},
		{"the peer is at fault, and this instance has just started", "reported", func(s *voterScene) {
			s.d.State = heartbeat.StateFault
			s.beginEmbargo()
		}},
		{"the peer was removed", "", func(s *voterScene) { s.remove(s.d) }},
		{"this instance was removed", "", func(s *voterScene) { s.remove(s.self()) }},
		{"the rule is off", "reported", func(s *voterScene) { s.cfg.Off = RuleClone }},
	})
}

func TestTwinThatIsNoVoterTakesANewID(t *testing.T) {
	// The twin has a newer list of voters, in which it has the seat.
	given := func(s *voterScene) {
		s.addTwin()
		s.d.Position = 1
		s.d.Voters.N++
		s.d.Voters.Seats[0] = s.d.seat()
	}

	checkVoterCases(t, given, (*voterScene).effectsOfFaultCheck, []voterCase[string]{
		{"the twin's list is newer", "reported, new id", nil},
		{"this instance's list is newer", "reported", func(s *voterScene) { s.d.Voters.N -= 2 }},
		{"this instance claims", "reported, new id, slave", (*voterScene).announceOwnClaim},
		{"it is master", "reported", func(s *voterScene) { s.lead(s.b) }},
		{"its work is still stopping", "reported", func(s *voterScene) { s.state = heartbeat.StateStopping }},
		{"the settings select the voters by name", "reported, at fault", func(s *voterScene) {
			s.cfg.Voters = []heartbeat.NodeID{s.cfg.Node}
		}},
		{"the rule is off", "reported, at fault", func(s *voterScene) { s.cfg.Off = RuleSeparate }},
	})
}

func TestEachNewMarkDiffersFromThePreviousOne(t *testing.T) {
	s := newVoterScene(t)
	for range 3 {
		before := s.disk.Mark
		s.chooseNewDirectoryMark()

		if s.disk.Mark == before {
			t.Errorf("the mark is still %d", before)
		}
	}
}
