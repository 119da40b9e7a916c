package election

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The following constants limit how many peers a machine remembers, see PROTOCOL.md §4.1.
const (
	maxPeers       = 256
	maxUnconfirmed = 64
	maxSighted     = 16
	maxMissing     = 64
)

// missingFor is how long a peer that vanished without a goodbye is still shown in the status. A peer that has
// a vote is shown for longer.
const missingFor = 24 * time.Hour

// peer is what this instance knows of another instance, or of the database that votes as a witness. It has
// the contents of the last packet, and conclusions from all packets.
type peer struct {
	heartbeat.Packet                // last packet from this peer, without its list Heard
	addr             netip.AddrPort // address from which this peer's packets come
	deaf             bool           // this peer's last packet says that it receives no packets from others

	firstAt       time.Duration
	heardAt       time.Duration // when this peer's newest packet arrived; a packet that was overtaken by a later one does not count
	packets       int           // number of packets from this peer, without those that were overtaken by a later one
	echoAt        time.Duration // when this instance sent the newest packet that this peer is known to have received
	echoed        bool
	everConfirmed bool // this peer has received packets of this instance at least once

	ackSeq   uint64 // sequence number of the packet that this peer answered with its vote for this instance; 0 = it has not voted for it
	ackEpoch uint64

	conflictAt   time.Duration // since when this peer and this instance are both master; 0 = they are not both master
	claims       int           // number of this peer's attempts to become master since this instance last followed a master
	backoffUntil time.Duration // this instance does not try to become master before this time, because this peer is trying to; 0 = no need to wait

	target heartbeat.LogPos // end of this peer's cache log, if it was longer than the log here while this instance tried to become master; otherwise zero

	stale  bool          // this peer's directory is an old copy, and it may not have received that yet
	toldAt time.Duration // since when the packets of this instance say so; 0 = they do not
	double bool          // this peer's directory is an old copy whose original may still run, and it is not admitted

	renamed   bool          // this peer's directory has been started under another name since its last packet
	left      bool          // this peer has announced that it leaves
	gone      bool          // this peer is proved dead
	refused   bool          // this peer's host refuses connections to the cache
	silent    bool          // EventSilent was reported for this peer
	warned    bool          // EventSettings was reported for this peer
	cloned    bool          // EventClone was reported for this peer
	stream    bool          // the cache's connection to this peer is open
	roundTrip time.Duration // round trip on the cache's connection to this peer; 0 = not measured
}

func (m *membership) search(id heartbeat.InstanceID) (int, bool) {
	return slices.BinarySearchFunc(m.peers, id, func(p *peer, id heartbeat.InstanceID) int {
		return compareID(p.Instance, id)
	})
}

func (m *membership) peer(id heartbeat.InstanceID) *peer {
	if i, ok := m.search(id); ok {
		return m.peers[i]
	}
	return nil
}

// seat builds p's entry for a list of voters. It uses the number of votes from p's configuration.
func (p *peer) seat() heartbeat.Seat {
	s := heartbeat.Seat{Node: [4]byte(p.Node[:4]), Mark: p.Mark, Votes: p.Votes}
	if p.Traits.Has(heartbeat.TraitVoters) {
		s.Votes = p.Wish
	}
	return s
}

// isWitness reports whether p is the witness, a database that votes in elections. The witness is the only
// peer without a network address.
func (p *peer) isWitness() bool { return !p.addr.IsValid() }

// isHeard reports whether this instance still receives packets from the peer p. It returns false if p has
// left or is proved dead.
func (m *membership) isHeard(p *peer) bool {
	return !p.left && !p.gone && m.now-p.heardAt < max(m.t.Down, p.Lease())
}

// confirmed reports whether packets flow in both directions between this instance and the peer p. That is the
// case if p's packets arrive, and acknowledge a recent packet of ours.
func (m *membership) confirmed(p *peer) bool {
	return m.isHeard(p) && m.confirmedWithin(p, max(m.t.Down, p.Lease()))
}

// confirmedWithin reports whether the peer p has acknowledged a packet that we sent within the last d. Large
// clusters get extra time, because each heartbeat acknowledges only maxNamed peers, in rotation.
func (m *membership) confirmedWithin(p *peer, d time.Duration) bool {
	round := m.t.Delay * time.Duration(len(m.peers)/maxNamed)
	return p.echoed && m.now-p.echoAt < d+round
}

// eligible reports whether the peer p may become master, according to its last packet.
func eligible(p *peer) bool { return !p.Why().Has(heartbeat.Barring) }

// admit returns the entry of the peer with this id, and creates it if necessary. It returns nil if there are
// too many peers, and none of them may be forgotten.
func (m *membership) admit(id heartbeat.InstanceID) *peer {
	i, ok := m.search(id)
	if ok {
		return m.peers[i]
	}
	unconfirmed, oldest := 0, -1 // count the peers that never received this instance's packets, have left, or are dead, and find the one that was silent longest
	for j, p := range m.peers {
		if p.expected() {
			continue
		}
		unconfirmed++
		if oldest < 0 || p.heardAt < m.peers[oldest].heardAt {
			oldest = j
		}
	}
	if unconfirmed >= maxUnconfirmed || len(m.peers) >= maxPeers {
		if oldest < 0 {
			return nil
		}
		m.peers = slices.Delete(m.peers, oldest, oldest+1)
		i, _ = m.search(id)
	}
	p := &peer{Packet: heartbeat.Packet{Instance: id}, firstAt: m.now}
	m.peers = slices.Insert(m.peers, i, p)
	return p
}

// receive handles a packet from another instance.
func (m *Machine) receive(p *heartbeat.Packet, from netip.AddrPort) {
	if p.Instance == m.cfg.Self || m.screenStranger(p, from) {
		return
	}
	pe := m.admit(p.Instance)
	if pe != nil && pe.gone && p.Kind == heartbeat.KindLeave {
		pe.left = true // an operator has ordered this packet to be sent in the name of a dead instance that will not return
	}
	if pe == nil || pe.gone || p.Seq <= pe.Seq && m.on(RuleSequence) {
		return
	}
	m.noteSeatNews(pe, p)
	m.answerSeatOffer(pe, p)
	m.noteRename(pe, p)
	m.noteRunningPeer(pe, p, from)
	m.noteProgress(pe, p)
	m.notePacket(pe, p, from)
	m.handleStale(pe)
	m.learnEpochs(p)
	m.learnMaintenance(p.Maintenance)
	m.died(p.Obituary, 0)
	m.noteFollower(p)
	m.freePromise(p)
	m.noteResignation(&p.Resigned, endCause(p.Cause))

	if p.State.Reigns() {
		m.handleMaster(pe)
	} else {
		m.handleNonMaster(pe, p)
		if p.State != heartbeat.StateClaiming { // the packets of an instance that claims name the previous master, not a live one
			m.handleRelayed(pe, p.Master)
			m.handleConnected(pe, p)
		}
	}
	if p.Kind == heartbeat.KindClaim || p.Kind == heartbeat.KindHeartbeat && p.State == heartbeat.StateClaiming && p.Asks > 0 {
		m.handleClaim(pe, p) // a claimer's heartbeat counts like its claim, which may arrive later
	}
	m.awaitStoredClaim(pe)
	m.noteTestWrite(pe, p)
	m.learnVoters(pe)
	m.noteLoan(pe)
	m.answerMasterQuery(pe, p)
	m.answerBehind(pe, p)
	switch p.Kind {
	case heartbeat.KindRefusal:
		m.handleRefusal(p)
	case heartbeat.KindReady:
		m.handleReady(pe)
	case heartbeat.KindRequest:
		m.handleRequest(pe, p)
	case heartbeat.KindLeave:
		m.handleLeave(pe)
	}
	m.vote(pe, p)
	if p.Kind == heartbeat.KindPrepare {
		m.handlePrepare(pe, p) // send the answer READY last: if the vote were sent after it, and overtook it, the master would ignore READY as an old packet
	}
}

// notePacket updates the peer entry pe from a packet that the peer sent. It emits an event if the peer is new
// or back, or if its settings differ from ours.
func (m *Machine) notePacket(pe *peer, p *heartbeat.Packet, from netip.AddrPort) {
	first, seq := pe.Seq == 0, pe.Seq
	back := pe.left || pe.silent
	if p.State == heartbeat.StateClaiming && pe.State != p.State {
		pe.claims++
	}
	if p.State != heartbeat.StateClaiming {
		pe.backoffUntil = 0
	}
	pe.Packet, pe.addr, pe.deaf = *p, from, len(p.Heard) == 0
	pe.Heard, pe.Seq = nil, max(seq, p.Seq)
	pe.heardAt, m.heardAt = m.now, m.now
	pe.packets++
	if m.disk.Solo {
		m.disk.Solo = false
		m.store()
	}
	pe.silent, pe.refused = false, false
	pe.left = pe.left && p.Kind == heartbeat.KindLeave
	if p.Promise.Instance == m.cfg.Self && p.Promise.Seq <= m.seq && (!p.Flags.Has(heartbeat.FlagEmbargo) || m.promisedBeforeRestart(pe)) {
		pe.ackSeq, pe.ackEpoch = p.Promise.Seq, p.Promise.Epoch
	} else {
		pe.ackSeq = 0
	}
	if m.state == heartbeat.StateClaiming || m.state == heartbeat.StateOpening {
		m.noteTarget(pe)
	}
	me := m.cfg.Self.Prefix()
	if i := slices.IndexFunc(p.Heard, func(h heartbeat.Heard) bool { return h.Instance == me }); i >= 0 {
		m.noteEcho(pe, p.Heard[i].Seq)
	}
	if m.confirmed(pe) {
		m.isolated = false
	}
	if first {
		m.missing = slices.DeleteFunc(m.missing, func(s *peer) bool { return s.Node == pe.Node })
	}
	if (first || back) && p.Kind != heartbeat.KindLeave {
		m.event(Event{Type: EventPeerJoined, Peer: pe.Instance, Name: pe.Name, Addr: pe.Cache})
	}
	if !pe.warned && (pe.Delay != m.t.Delay || pe.Lease() != m.t.Down || pe.Quorum != m.cfg.Quorum) {
		pe.warned = true
		m.event(Event{Type: EventSettings, Peer: pe.Instance, Name: pe.Name, Detail: fmt.Sprintf("delay %v × %d, quorum %d; here %v × %d, quorum %d",
			p.Delay, p.Retries, p.Quorum, m.t.Delay, m.cfg.Retries, m.cfg.Quorum)})
	}
}

// noteEcho records that the peer pe has acknowledged one of our packets. low holds the low 32 bits of that
// packet's sequence number.
func (m *membership) noteEcho(pe *peer, low uint32) {
	seq := m.seq&^(1<<32-1) | uint64(low)
	if seq > m.seq {
		if seq < 1<<32 {
			return
		}
		seq -= 1 << 32
	}
	at, ok := m.sentAt(seq)
	if !ok || pe.echoed && at < pe.echoAt {
		return
	}
	pe.echoAt, pe.echoed = at, true
	if m.now-at < m.t.Down {
		pe.everConfirmed = true
	}
}

// learnEpochs stores the epochs that a packet names, if they are greater than all known ones.
func (m *Machine) learnEpochs(p *heartbeat.Packet) {
	m.unused = m.unused && !m.showsPast(p)
	reigned := max(p.MaxEpoch, p.Log.Epoch, p.Voters.Epoch) // the cache's log and the list of voters name the epoch of the master that wrote them
	seen := max(reigned, p.Epoch, p.Asks, p.Promise.Epoch)
	if seen > m.disk.MaxEpoch {
		if m.disk.MaxEpoch > 0 && seen-m.disk.MaxEpoch > 1000 {
			m.event(Event{Type: EventEpochJump, Peer: p.Instance, Epoch: seen})
		}
		m.disk.MaxEpoch = seen
		m.store()
	}
	if reigned > m.disk.Reigned {
		m.disk.Reigned, m.lastMaster = reigned, heartbeat.InstanceID{}
		m.store()
	}
	if p.State == heartbeat.StateMaster || p.State == heartbeat.StateDraining {
		m.recordTerm(p.Epoch, p.Instance)
	}
}

// isMissing reports whether the peer p went silent without saying goodbye, and has not restarted since.
func (m *membership) isMissing(p *peer) bool {
	vanished := p.everConfirmed && !p.left && !m.isHeard(p)
	return vanished && m.isLatest(p) && !p.isWitness() && !m.isRemoved(p.seat())
}

func (m *Machine) handleLeave(pe *peer) {
	if pe.left {
		return
	}
	pe.left = true
	m.event(Event{Type: EventPeerLeft, Peer: pe.Instance, Detail: "said goodbye"})
}

// died marks an instance as dead if o, the proof of its death, is genuine: o.Secret must match the hash that
// the instance published in its heartbeats. "at" is the latest possible time of death, or 0 if unknown.
func (m *Machine) died(o heartbeat.Obituary, at time.Duration) {
	if at <= 0 || at > m.now {
		at = m.now
	}
	if f := &m.follow; f.obituary == o && f.over && at < f.diedAt {
		f.diedAt, m.turn = at, turn{} // the death of this master was known already, but now its time is more exact
	}
	pe := m.peer(o.Instance)
	if pe == nil || pe.gone || o.Instance == m.cfg.Self || !m.on(RuleObituary) ||
		heartbeat.ObituaryHash(o.Instance, o.Secret) != pe.ObitHash {
		return
	}
	pe.gone = true
	m.event(Event{Type: EventPeerLeft, Peer: pe.Instance, Detail: "is proved dead"})
	if m.promise.to == pe.Instance {
		m.promise.to = heartbeat.InstanceID{}
	}
	if m.follow.Instance == pe.Instance && !m.follow.over {
		m.follow.over = true
		m.follow.obituary, m.follow.diedAt = o, at
		m.noteNoMaster(CauseObituary, at)
	}
	m.turn = turn{}
}

// tickPeers runs with each heartbeat of this instance. It reports the peers that fell silent, and
// forgets those that have been silent for long.
func (m *Machine) tickPeers() {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		silence := m.now - p.heardAt
		if !m.isHeard(p) || !m.state.Reigns() {
			p.conflictAt = 0
		}
		if !p.silent && !p.left && !p.gone && silence > max(m.t.Lease, p.Lease()*4/5)/2 {
			p.silent = true
			if p.everConfirmed {
				e := Event{Type: EventSilent, Peer: p.Instance, Name: p.Name, Addr: p.Cache}
				if p.Instance == m.follow.Instance {
					e.Epoch = m.follow.Epoch
				}
				m.event(e)
			}
		}
		over := silence > 10*m.t.Down && p.Instance != m.follow.Instance && !(p.expected() && m.votesOf(p) > 0 && m.isLatest(p))
		if over && m.isMissing(p) {
			m.missing = append(m.missing[max(0, len(m.missing)+1-maxMissing):], p)
		}
		return over
	})
	m.missing = slices.DeleteFunc(m.missing, func(p *peer) bool { return m.now-p.heardAt > missingFor })
	m.checkFault()
	m.handOverIfRemoved()
	m.updateVoters()
}
