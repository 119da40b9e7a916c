package election

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// An identity has the form "id-mark". An empty one matches none.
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
		t.Run(string(c.one+","+c.other), func(t *testing.T) {
			if got := c.one.SameID(c.other); got != c.want {
				t.Errorf("%q.SameID(%q) = %v, want %v", c.one, c.other, got, c.want)
			}
		})
	}
}

func TestPeerWithoutAMarkHasNoIdentity(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has a mark", true, unchanged},
		{"it has none", false, func(r *rig) { r.b.Mark = 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "has identity", r.b.identity() != "")
		})
	}
}

// The instance keeps the epochs that it knows, and drops its vote, mark and id.
func TestRenamedContainerWithoutAgreedVotersGetsANewID(t *testing.T) {
	const inContainer = true

	before := State{MaxEpoch: 4, Reigned: 3, Granted: 4, Mark: 7, ID: "old"}
	want := State{MaxEpoch: 4, Reigned: 3}

	if got, keepsID := before.Renamed(inContainer); got != want || keepsID {
		t.Errorf("Renamed = %+v, %v, want %+v, false", got, keepsID, want)
	}
}

// The peer c is silent. The first packet of d names c's id as its former one, so c was renamed, and is not missing.
func TestFirstPacketOfARenamedInstanceExplainsItsMissingName(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the packet names the silent peer", false, unchanged},
		{"it names no former id, and the peer's id begins with zeros", true, func(r *rig) {
			r.incoming.Former = [4]byte{}
			r.c.Node = heartbeat.NodeID{}
		}},
		{"another instance was renamed afterwards", false, func(r *rig) {
			r.receive(&r.incoming, r.incomingFrom)
			r.incoming, r.incomingFrom = r.firstPacketOf("e")
			r.incoming.Former = voterSeatNamed("f").Node
		}},
		{"the peer has sent again since the first packet, so it was cloned", true, func(r *rig) {
			r.receive(&r.incoming, r.incomingFrom)
			r.markRenamedPeer(r.c, &r.c.Packet)
			r.incoming.Seq++
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.silence(r.c)
			r.incoming, r.incomingFrom = r.firstPacketOf("d")
			r.incoming.Former = r.c.seat().Node
			c.vary(r)

			r.receive(&r.incoming, r.incomingFrom)
			c.check(t, "c is missing", slices.Contains(r.View(r.now).Missing, "c"))
		})
	}
}

// addTwin adds the peer d, which has this instance's id under the name z, and another mark.
func (r *rig) addTwin() {
	r.d = r.add("z")
	r.d.Node = r.cfg.Node
	r.d.Mark = 2
}

// The peer r.d has this instance's id under the name z. A burst of packets may be late ones of an earlier process, so
// it does not show that a twin runs.
func TestTwinsAreRunningPeersWithThisIDAndAnotherName(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the peer is in contact", "z", unchanged},
		{"it has this name too", "", func(r *rig) { r.d.Name = "a" }},
		{"it was removed", "", func(r *rig) { r.remove(r.d) }},
		{"it is silent", "", func(r *rig) { r.silence(r.d) }},
		{"it misses our packets, but sends steadily", "z", func(r *rig) { r.deafen(r.d) }},
		{"its packets came in one burst", "", func(r *rig) {
			r.deafen(r.d)
			r.d.firstHeardAt = r.now - time.Second
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.addTwin()
			c.vary(r)

			c.check(t, "twins", strings.Join(r.View(r.now).Twins, " "))
		})
	}
}

func (r *rig) effectsOfFaultCheck() string { return r.effectsOnIdentity(r.checkFault) }

// The peer r.d has this instance's name, and the better position. This instance reports the clone, and enters the state
// fault, in which it does not vote.
func TestOnlyOneOfTwoInstancesWithOneNameVotes(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the peer goes first", "reported, at fault", unchanged},
		{"it has the same mark too", "reported, new mark, at fault", func(r *rig) { r.d.Mark = 1 }},
		{"it was reported before", "at fault", func(r *rig) { r.d.cloneReported = true }},
		{"this instance goes first", "reported", func(r *rig) {
			r.cfg.Position = 1
			r.d.Position = 2
		}},
		{"the peer is at fault, and this instance has just started", "reported", func(r *rig) {
			r.d.State = heartbeat.StateFault
			r.beginEmbargo()
		}},
		{"the peer was removed", "", func(r *rig) { r.remove(r.d) }},
		{"this instance was removed", "", func(r *rig) { r.remove(r.self()) }},
		{"the rule is off", "reported", func(r *rig) { r.cfg.Off = rule.Clone }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.add("a")
			r.d.Mark = 2
			r.d.Position = 1
			c.vary(r)

			c.check(t, "effects", r.effectsOfFaultCheck())
		})
	}
}

// The peer r.d has this instance's id under another name, and a newer list of voters in which it has the seat. So this
// instance reports the clone and takes a new id, unless it has a term.
func TestTwinThatIsNoVoterTakesANewID(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the twin's list is newer", "reported, new id", unchanged},
		{"this instance's list is newer", "reported", func(r *rig) { r.d.Voters.N -= 2 }},
		{"this instance claims", "reported, new id, slave", (*rig).announceOwnClaim},
		{"it is master", "reported", func(r *rig) { r.lead(r.b) }},
		{"its work is still stopping", "reported", func(r *rig) { r.state = heartbeat.StateStopping }},
		{"the settings select the voters by name", "reported, at fault", func(r *rig) {
			r.cfg.Voters = []heartbeat.NodeID{r.cfg.Node}
		}},
		{"the rule is off", "reported, at fault", func(r *rig) { r.cfg.Off = rule.Separate }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.addTwin()
			r.d.Position = 1
			r.d.Voters.N++
			r.d.Voters.Seats[0] = r.d.seat()
			c.vary(r)

			c.check(t, "effects", r.effectsOfFaultCheck())
		})
	}
}

func TestEachNewMarkDiffersFromThePreviousOne(t *testing.T) {
	r := quorumRig(t)
	for range 3 {
		before := r.disk.Mark
		r.chooseNewDirectoryMark()

		if r.disk.Mark == before {
			t.Errorf("the mark is still %d", before)
		}
	}
}
