package election

import (
	"net/netip"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

func TestJoinerAwaitsMembersUntilItKnowsThatTheClusterExists(t *testing.T) {
	given := func(s *voterScene) {
		s.makeClusterNew()
		s.cfg.Founding = FoundNever
	}
	awaits := func(s *voterScene) bool { return s.View(s.now).Awaits }

	checkVoterCases(t, given, awaits, []voterCase[bool]{
		{"it knows nothing", true, nil},
		{"it has an agreed list", false, func(s *voterScene) { s.storeEverywhere(votersNamed(2, "abc")) }},
		{"it knows of a term", false, func(s *voterScene) { s.disk.Reigned = 1 }},
		{"it follows a master", false, func(s *voterScene) { s.follow(s.b) }},
		{"it is still listening", false, func(s *voterScene) { s.state = heartbeat.StateListening }},
		{"the rule is off", false, func(s *voterScene) { s.cfg.Off = RuleFounding }},
	})
}

func TestFoundingNeedsContactWithAllHostsAndAllVotes(t *testing.T) {
	// One configured host name stands for both b and c.
	given := func(s *voterScene) {
		s.makeClusterNew()
		s.cfg.Founding = FoundWithAll
		s.founders = &Founders{Others: [][]netip.Addr{{s.b.addr.Addr(), s.c.addr.Addr()}}}
	}

	checkVoterCases(t, given, (*voterScene).hearsAllFounders, []voterCase[bool]{
		{"all are in contact", true, nil},
		{"a voter misses our packets", false, func(s *voterScene) { s.deafen(s.c) }},
		{"a further host misses them", false, func(s *voterScene) {
			s.d = s.add("d")
			s.deafen(s.d)
			s.founders.Others = append(s.founders.Others, []netip.Addr{s.d.addr.Addr()})
		}},
		{"a configured database has the third vote", true, func(s *voterScene) {
			s.cfg.Store = true
			s.silence(s.c)
		}},
		{"a database that answers does not count twice", false, func(s *voterScene) {
			s.cfg.Store = true
			s.voters.Seats[2] = s.addDatabase().seat()
			s.founders.Others = nil
			s.silence(s.b)
		}},
	})
}

func TestMachineOfInitHasAHeadStartInTheFirstElection(t *testing.T) {
	given := func(s *voterScene) {
		s.makeClusterNew()
		s.cfg.Founding = FoundWithAll
	}

	checkVoterCases(t, given, (*voterScene).waitsForMachineOfInit, []voterCase[bool]{
		{"the peers are as suitable", true, nil},
		{"there has been a master", false, func(s *voterScene) { s.disk.Reigned = 1 }},
		{"this instance has the better position", false, func(s *voterScene) { s.cfg.Position = 1 }},
		{"no peer may become master", false, func(s *voterScene) {
			s.b.Flags |= heartbeat.FlagDrained
			s.c.Flags |= heartbeat.FlagDrained
		}},
		{"it has waited for a lease", false, func(s *voterScene) {
			s.waitsForMachineOfInit()
			s.now += s.timers.Down
		}},
	})
}

func TestEndOfAPeersEmbargoEndsTheBackOffInTheFirstElection(t *testing.T) {
	given := func(s *voterScene) {
		s.makeClusterNew()
		s.backoffUntil = s.now + time.Second
		s.packet = s.b.Packet
		s.packet.Seq++
		s.b.Flags |= heartbeat.FlagEmbargo
	}
	backsOff := func(s *voterScene) bool {
		s.receive(&s.packet, s.b.addr)
		return s.now < s.backoffUntil
	}

	checkVoterCases(t, given, backsOff, []voterCase[bool]{
		{"the embargo ends", false, nil},
		{"it goes on", true, func(s *voterScene) { s.packet.Flags |= heartbeat.FlagEmbargo }},
		{"it has ended earlier", true, func(s *voterScene) { s.b.Flags &^= heartbeat.FlagEmbargo }},
		{"there has been a master", true, func(s *voterScene) { s.disk.Reigned = 1 }},
	})
}
