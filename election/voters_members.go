package election

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// The caller stores and replicates the list of members. The election only learns which members an operator has removed.
// The master then changes the voters in its usual small steps, so it does not matter when each instance learns of a
// removal. See PROTOCOL.md §6.12.

// Members is the input for a change of the stored members, and the type of Config.Members.
type Members struct {
	Digest   uint32 // sent to the peers as it is
	Removals []Removal
}

// Removal says that an operator has declared a member gone.
type Removal struct {
	Member announce.Machine
	// Final is true if the member may never vote or be master again. Otherwise it may return as a spare.
	Final bool
	// List is the version of the list of voters at the time of the removal. If the member returns, its earlier time as
	// a voter gives it no priority over the spares.
	List announce.Version
}

const removedMessage = "this instance was removed from the cluster"

// isRemoved reports whether an operator has removed the member with this id and mark for good.
func (m *membership) isRemoved(s announce.Seat) bool {
	return slices.ContainsFunc(m.cfg.Members.Removals, func(r Removal) bool {
		return r.Final && r.Member == s.Machine()
	})
}

// wasRemoved reports whether this instance was removed for good.
func (m *leadership) wasRemoved() bool {
	return m.isRemoved(announce.Seat{Node: [4]byte(m.cfg.Node[:4]), Mark: m.disk.Mark})
}

// lostSeniority reports whether p has lost its priority for a place among the voters. Normally those that became voters
// earliest are preferred, so a voter that was away gets its place back. That ends if an operator has declared p gone
// since it became a voter.
func (m *membership) lostSeniority(p *peer) bool {
	return slices.ContainsFunc(m.cfg.Members.Removals, func(r Removal) bool {
		return r.Member == p.seat().Machine() && p.Seniority.Since.Compare(r.List) <= 0
	})
}

// setMembers applies a new list of the members that operators have removed. A silent peer that is newly declared gone
// counts as one that has left.
func (m *Machine) setMembers(in Members) {
	for _, p := range slices.Concat(m.peers, m.missingPeers) {
		isNews := func(r Removal) bool {
			return r.Member == p.seat().Machine() && !slices.Contains(m.cfg.Members.Removals, r)
		}
		p.left = p.left || (!m.isHeard(p) && slices.ContainsFunc(in.Removals, isNews))
	}

	m.cfg.Members = in
	m.recheckVoters = true
	m.updateSeniority()
}

// handOverIfRemoved makes a removed master hand over as soon as a peer can take over. It works on until then.
func (m *Machine) handOverIfRemoved() {
	if m.wasRemoved() && m.CanHandOver(m.now, heartbeat.InstanceID{}) == nil {
		m.startOrEscalateHandover(Handover{Reason: removedMessage, Cause: CauseSwitchover}, kindOptionalMove)
	}
}

// isRemovedAndUnneeded reports whether an operator has removed this instance, and no election can need its vote any
// more. A removed voter goes on voting until a majority has stored a list of voters without it.
func (m *leadership) isRemovedAndUnneeded() bool {
	if !m.wasRemoved() || m.isListedVoter(m.self()) {
		return false
	}
	return m.faultReason != "" || m.majorityStoredVoters()
}

// forget handles an operator's statement that a silent instance is gone for good. It informs the peers by
// sending a goodbye packet on that instance's behalf. If the instance is alive after all, its next packet
// brings it back.
func (m *Machine) forget(name string) {
	for _, p := range slices.Concat(m.peers, m.missingPeers) {
		vanished := p.hadTwoWayContact && !p.left && !m.isHeard(p)
		if p.Name != name || !vanished {
			continue
		}

		p.left = true
		m.emit(Event{Type: EventPeerLeft, Peer: p.Instance, Detail: "will not return"})
		to := m.appendPeerAddrs(true)

		// Send the goodbye three times, because packets may be lost.
		for range 3 {
			p.Seq++
			q := m.newPacket()

			// Send the state "stopping", because with any other the voters would withdraw their votes from the silent
			// instance, which may still be working as master.
			*q = heartbeat.Packet{
				Kind:     heartbeat.KindLeave,
				State:    heartbeat.StateStopping,
				Node:     p.Node,
				Instance: p.Instance,
				Seq:      p.Seq,
				Name:     p.Name,
				Delay:    p.Delay,
				Retries:  p.Retries,
				Quorum:   p.Quorum,
				Position: p.Position,
				ObitHash: p.ObitHash,
				Heard:    q.Heard[:0],
			}

			// Include the section Copy. Without it the peers would take the silent instance for one without a
			// quorum, and a new master would not wait for its committed records.
			q.Copy.Flags = p.Copy.Flags & (heartbeat.CopyCommits | heartbeat.CopyDurable | heartbeat.CopyNone)
			q.Traits.Set(p.commitsByQuorum(), announce.TraitSections)
			m.out.Send = append(m.out.Send, Message{Packet: q, Everyone: true, To: to})
		}
	}

	remains := func(p *peer) bool { return !p.left && !p.isWitness() && m.isNewestProcessOfPeer(p) }
	if !slices.ContainsFunc(slices.Concat(m.peers, m.missingPeers), remains) {
		m.disk.Solo = true // the next start need not wait for anybody
		m.requestSave()
	}
}
