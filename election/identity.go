package election

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// An instance is its state directory, which holds its id and its mark. This file deals with directories that may be
// copies of another one. See PROTOCOL.md §6.4.

// Identity identifies a state directory, whatever the name and the address of its instance are. It is empty
// without a quorum, and for the first releases.
type Identity string

// SameID reports whether the two directories have the same id. They have it if one is a copy of the other, or its
// successor after a rename, or if both were first used under the same name.
func (i Identity) SameID(o Identity) bool {
	const idLength = 8
	return len(i) > idLength && len(o) > idLength && i[:idLength] == o[:idLength]
}

func (p *peer) identity() Identity {
	if p.Mark == 0 {
		return ""
	}
	return Identity(fmt.Sprintf("%x-%04x", p.Node[:4], p.Mark))
}

// Renamed returns the state for an instance that has found s under another name, and cannot rule out that s is a
// copy whose original still runs. keepsID is false if the instance starts under a new id.
//
// The instance keeps the list of voters, so it founds no cluster of its own. On a machine it gets a new id, and so has
// no vote until a master has admitted it. A container is renamed whenever it is made, so all voters may come back
// that way. It keeps its id and draws a new mark, with which it votes only among its like.
func (s State) Renamed(container bool) (_ State, keepsID bool) {
	switch {
	case s.Voters.Epoch == 0:
		return s.Anonymous(), false
	case container:
		s.Mark = 0
		return s, true
	}
	spare := s.Anonymous()
	spare.Voters, spare.Served = s.Voters, s.Served
	return spare, false
}

// Anonymous returns what an instance with another id may take over from s.
func (s State) Anonymous() State {
	return State{MaxEpoch: s.MaxEpoch, Reigned: s.Reigned, Drained: s.Drained, Maintenance: s.Maintenance}
}

// Downgraded returns the state for an instance whose directory was last used by a release that does not know the list
// of voters. Machines may have been replaced since, so the list is void.
func (s State) Downgraded() State {
	s.Voters, s.Since = heartbeat.Voters{}, heartbeat.Version{}
	return s
}

// wasRenamed reports whether this start has found the directory under a new name, so that it may be a copy.
func (m *Machine) wasRenamed() bool { return m.formerNode != [4]byte{} }

// noteRename notes that the directory of another peer has a new name, if p is the first packet of an instance that
// says so. If that peer sends another packet, it is the original of a clone.
func (m *membership) noteRename(sender *peer, p *heartbeat.Packet) {
	if sender.Seq == 0 && p.Former != [4]byte{} {
		for _, q := range slices.Concat(m.peers, m.missing) {
			q.renamed = q.renamed || q.seat().Node == p.Former
		}
	}
	sender.renamed = false
}

// namesSharingID returns the names of the running peers that have this instance's id under another name.
func (m *membership) namesSharingID() (names []string) {
	for _, p := range m.peers {
		if p.Node == m.cfg.Node && p.Name != m.cfg.Name && m.runsConcurrently(p) && !m.isRemoved(p.seat()) {
			names = append(names, p.Name)
		}
	}
	return names
}

const cloneText = "another live instance has this name"

// findClone looks for another running instance with this instance's id. If the names differ, one of the two draws a
// new id. Otherwise only one may vote, and compareForSeat decides which. If this instance loses, findClone returns a
// message, and otherwise "".
func (m *Machine) findClone() (found string) {
	if m.wasRemoved() { // a new id or mark would make it a member again
		return ""
	}
	for _, p := range m.peers {
		if p.Node != m.cfg.Node || !m.runsConcurrently(p) || m.isRemoved(p.seat()) {
			continue
		}
		if p.Name != m.cfg.Name && len(m.cfg.Voters) == 0 && m.on(RuleSeparate) { // listed voters go by their names
			m.resolveSharedID(p)
			continue
		}
		if !p.cloneReported {
			p.cloneReported = true
			m.emit(Event{Type: EventClone, Peer: p.Instance, Name: p.Name, Detail: cloneText})
		}
		if m.cfg.Quorum > 0 && p.State != heartbeat.StateFault && compareForSeat(p, m.self()) < 0 && m.on(RuleClone) {
			if found = cloneText; p.Mark == m.disk.Mark { // the directory was copied
				m.chooseNewMark()
			}
		}
	}
	return found
}

// runsConcurrently reports whether the peer p runs at the same time as this instance, and is not its predecessor, whose
// last packets may arrive late. An acknowledged packet proves that. A peer that receives nothing takes longer.
func (m *membership) runsConcurrently(p *peer) bool {
	return m.isConfirmed(p) || m.sendsSteadily(p) && m.now-m.started >= 2*m.t.Delay
}

// chooseNewMark gives this directory a new mark. It comes from the random instance id, so that two copies of one directory
// draw different ones.
func (m *leadership) chooseNewMark() {
	const marks = heartbeat.Vacant - 1
	mark := 1 + binary.BigEndian.Uint16(m.cfg.Self[14:])%marks
	if mark == m.disk.Mark {
		mark = 1 + mark%marks
	}
	m.disk.Mark = mark
	m.requestSave()
}

// resolveSharedID handles a running peer that has this instance's id under another name. The one that is not the voter
// goes on as a new instance. Both judge by the later of their lists, so they come to the same result.
func (m *Machine) resolveSharedID(p *peer) {
	me, list := m.self(), &m.publishedVoters
	if list.Older(&p.Voters) {
		list = &p.Voters
	}
	_, mine := list.Find(me.seat())
	_, theirs := list.Find(p.seat())
	stays := cmp.Or(-compareBool(mine, theirs), compareForSeat(me, p)) < 0
	if !p.cloneReported {
		p.cloneReported = true
		const text = "another live instance has the same id, so one of the two state directories is a clone; " +
			"the one that is not the voter goes on as a new instance"
		m.emit(Event{Type: EventClone, Peer: p.Instance, Name: p.Name, Detail: text})
	}
	if stays || m.state.Reigns() || m.state == heartbeat.StateStopping {
		return
	}
	if m.state == heartbeat.StateClaiming {
		m.withdraw("another live instance has its id")
	}
	m.chooseNewID()
}

// chooseNewID makes this instance a new one, which has no vote until a master admits it.
func (m *leadership) chooseNewID() {
	m.disk.ID = m.cfg.Name + " " + m.cfg.Self.String()
	m.disk.Served, m.disk.Since = false, heartbeat.Version{}
	m.cfg.Node = heartbeat.NewNodeID(m.cfg.Cluster, m.disk.ID)
	m.requestSave()
}
