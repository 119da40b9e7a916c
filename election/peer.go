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
	maxSightings   = 16
	maxMissing     = 64
)

// missingShownFor is how long a peer that vanished without a goodbye is still shown in the status. A peer that has
// a vote is shown for longer.
const missingShownFor = 24 * time.Hour

// peer is what this instance knows of another instance, or of the database that votes as a witness. It has
// the contents of the last packet, and conclusions from all packets.
type peer struct {
	heartbeat.Packet                // last packet from this peer, without its list Heard
	addr             netip.AddrPort // address from which this peer's packets come
	hearsNobody      bool           // this peer's last packet says that it receives no packets from others

	firstAt time.Duration
	// heardAt is when this peer's newest packet arrived; a packet that was overtaken by a later one does not count.
	heardAt       time.Duration
	packetCount   int           // number of packets from this peer, without those that were overtaken by a later one
	ackedSendTime time.Duration // when this instance sent the newest packet that this peer is known to have received
	hasAcked      bool
	everConfirmed bool // this peer has received packets of this instance at least once

	// voteSeq is the sequence number of the packet that this peer answered with its vote for this instance. It is 0 if
	// it has not voted for it.
	voteSeq   uint64
	voteEpoch uint64

	conflictAt time.Duration // since when this peer and this instance are both master; 0 = they are not both master
	// claimCount is the number of this peer's attempts to become master since this instance last followed a master.
	claimCount int
	// Until backoffUntil, this instance does not try to become master, because this peer is trying to.
	backoffUntil time.Duration

	// pullTarget is the end of this peer's cache log, if it was longer than the log here while this instance tried to
	// become master; otherwise zero.
	pullTarget heartbeat.LogPos

	// stale is true if this peer's state directory is an old copy, and the peer has not acknowledged that news yet.
	stale bool
	// staleReportedAt is since when our packets have named this peer as stale, or 0 if they do not.
	staleReportedAt time.Duration
	// staleClone is true if this peer runs on an old copy of a state directory whose original may still run, and no
	// master has admitted it as a voter.
	staleClone bool

	renamed            bool          // this peer's directory has been started under another name since its last packet
	left               bool          // this peer has announced that it leaves
	provedDead         bool          // this peer is proved dead
	refusesConnections bool          // this peer's host refuses connections to the cache
	silenceReported    bool          // EventSilent was reported for this peer
	settingsReported   bool          // EventSettings was reported for this peer
	cloneReported      bool          // EventClone was reported for this peer
	streamOpen         bool          // the cache's connection to this peer is open
	roundTrip          time.Duration // round trip on the cache's connection to this peer; 0 = not measured
}

func (m *membership) searchPeer(id heartbeat.InstanceID) (int, bool) {
	return slices.BinarySearchFunc(m.peers, id, func(p *peer, id heartbeat.InstanceID) int {
		return compareID(p.Instance, id)
	})
}

func (m *membership) peer(id heartbeat.InstanceID) *peer {
	if i, ok := m.searchPeer(id); ok {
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
	return !p.left && !p.provedDead && m.now-p.heardAt < max(m.t.Down, p.Lease())
}

// isConfirmed reports whether packets flow in both directions between this instance and the peer p. That is the
// case if p's packets arrive, and acknowledge a recent packet of ours.
func (m *membership) isConfirmed(p *peer) bool {
	return m.isHeard(p) && m.confirmedWithin(p, max(m.t.Down, p.Lease()))
}

// confirmedWithin reports whether the peer p has acknowledged a packet that we sent within the last d. Large
// clusters get extra time, because each heartbeat acknowledges only maxHeardEntries peers, in rotation.
func (m *membership) confirmedWithin(p *peer, d time.Duration) bool {
	round := m.t.Delay * time.Duration(len(m.peers)/maxHeardEntries)
	return p.hasAcked && m.now-p.ackedSendTime < d+round
}

// isEligible reports whether the peer p may become master, according to its last packet.
func isEligible(p *peer) bool { return !p.Why().Has(heartbeat.Barring) }

// addPeer returns the entry of the peer with this id, and creates it if necessary. It returns nil if there are
// too many peers, and none of them may be forgotten.
func (m *membership) addPeer(id heartbeat.InstanceID) *peer {
	i, ok := m.searchPeer(id)
	if ok {
		return m.peers[i]
	}
	// Count the peers that never received this instance's packets, have left, or are dead, and find the one that was
	// silent longest.
	unconfirmed, oldest := 0, -1
	for j, p := range m.peers {
		if p.presumedRunning() {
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
		i, _ = m.searchPeer(id)
	}
	p := &peer{Packet: heartbeat.Packet{Instance: id}, firstAt: m.now}
	m.peers = slices.Insert(m.peers, i, p)
	return p
}

// receive handles a packet from another instance.
func (m *Machine) receive(p *heartbeat.Packet, from netip.AddrPort) {
	if p.Instance == m.cfg.Self || m.filterStranger(p, from) {
		return
	}
	sender := m.addPeer(p.Instance)
	if sender != nil && sender.provedDead && p.Kind == heartbeat.KindLeave {
		// Another instance has sent this goodbye in the dead peer's name, because an operator has declared that the
		// peer will not return.
		sender.left = true
	}
	if sender == nil || sender.provedDead || p.Seq <= sender.Seq && m.on(RuleSequence) {
		return
	}
	m.noteVoterNews(sender, p)
	m.answerSeatOffer(sender, p)
	m.noteRename(sender, p)
	m.noteRunningPeer(sender, p, from)
	m.noteProgress(sender, p)
	m.notePacket(sender, p, from)
	m.handleStaleReport(sender)
	m.learnEpochs(p)
	m.learnMaintenance(p.Maintenance)
	m.handleDeath(p.Obituary, 0)
	m.noteFollower(p)
	m.freePromise(p)
	m.noteResignation(&p.Resigned, endCause(p.Cause))

	if p.State.Reigns() {
		m.handleMasterPacket(sender)
	} else {
		m.handleNonMasterPacket(sender, p)
		// The packets of an instance that claims name the previous master, not a live one.
		if p.State != heartbeat.StateClaiming {
			m.handleRelayedSighting(sender, p.Master)
			m.handleStreamReport(sender, p)
		}
	}
	asksForVotes := p.State == heartbeat.StateClaiming && p.Asks > 0
	if p.Kind == heartbeat.KindClaim || p.Kind == heartbeat.KindHeartbeat && asksForVotes {
		m.handleClaim(sender, p) // a claimer's heartbeat counts like its claim, which may arrive later
	}
	m.awaitStoredClaim(sender)
	m.noteTestWrite(sender, p)
	m.learnVoters(sender)
	m.noteLoan(sender)
	m.answerMasterQuery(sender, p)
	m.reportLongerLog(sender, p)
	switch p.Kind {
	case heartbeat.KindRefusal:
		m.handleVoteRefusal(p)
	case heartbeat.KindReady:
		m.handleReady(sender)
	case heartbeat.KindRequest:
		m.handleRequest(sender, p)
	case heartbeat.KindLeave:
		m.handleLeave(sender)
	}
	m.vote(sender, p)
	if p.Kind == heartbeat.KindPrepare {
		// Send the answer READY last: if the vote were sent after it, and overtook it, the master would ignore READY as
		// an old packet.
		m.handlePrepare(sender, p)
	}
}

// notePacket updates the sender's entry from its packet p. It emits an event if the peer is new or has returned, or if
// its settings differ from ours.
func (m *Machine) notePacket(sender *peer, p *heartbeat.Packet, from netip.AddrPort) {
	first, seq := sender.Seq == 0, sender.Seq
	back := sender.left || sender.silenceReported
	if p.State == heartbeat.StateClaiming && sender.State != p.State {
		sender.claimCount++
	}
	if p.State != heartbeat.StateClaiming {
		sender.backoffUntil = 0
	}
	sender.Packet, sender.addr, sender.hearsNobody = *p, from, len(p.Heard) == 0
	sender.Heard, sender.Seq = nil, max(seq, p.Seq)
	sender.heardAt, m.heardAt = m.now, m.now
	sender.packetCount++
	if m.disk.Solo {
		m.disk.Solo = false
		m.requestSave()
	}
	sender.silenceReported, sender.refusesConnections = false, false
	sender.left = sender.left && p.Kind == heartbeat.KindLeave
	votesForUs := p.Promise.Instance == m.cfg.Self && p.Promise.Seq <= m.seq
	if votesForUs && (!p.Flags.Has(heartbeat.FlagEmbargo) || m.promisedBeforeRestart(sender)) {
		sender.voteSeq, sender.voteEpoch = p.Promise.Seq, p.Promise.Epoch
	} else {
		sender.voteSeq = 0
	}
	if m.state == heartbeat.StateClaiming || m.state == heartbeat.StateOpening {
		m.notePullTarget(sender)
	}
	me := m.cfg.Self.Prefix()
	if i := slices.IndexFunc(p.Heard, func(h heartbeat.Heard) bool { return h.Instance == me }); i >= 0 {
		m.noteAck(sender, p.Heard[i].Seq)
	}
	if m.isConfirmed(sender) {
		m.isolated = false
	}
	if first {
		m.missing = slices.DeleteFunc(m.missing, func(s *peer) bool { return s.Node == sender.Node })
	}
	if (first || back) && p.Kind != heartbeat.KindLeave {
		m.emit(Event{Type: EventPeerJoined, Peer: sender.Instance, Name: sender.Name, Addr: sender.Cache})
	}
	differs := sender.Delay != m.t.Delay || sender.Lease() != m.t.Down || sender.Quorum != m.cfg.Quorum
	if differs && !sender.settingsReported {
		sender.settingsReported = true
		detail := fmt.Sprintf("delay %v × %d, quorum %d; here %v × %d, quorum %d",
			p.Delay, p.Retries, p.Quorum, m.t.Delay, m.cfg.Retries, m.cfg.Quorum)
		m.emit(Event{Type: EventSettings, Peer: sender.Instance, Name: sender.Name, Detail: detail})
	}
}

// noteAck records that the sender has acknowledged one of our packets. low holds the low 32 bits of that
// packet's sequence number.
func (m *membership) noteAck(sender *peer, low uint32) {
	seq := m.seq&^(1<<32-1) | uint64(low)
	if seq > m.seq {
		if seq < 1<<32 {
			return
		}
		seq -= 1 << 32
	}
	at, ok := m.sentAt(seq)
	if !ok || sender.hasAcked && at < sender.ackedSendTime {
		return
	}
	sender.ackedSendTime, sender.hasAcked = at, true
	if m.now-at < m.t.Down {
		sender.everConfirmed = true
	}
}

// learnEpochs stores the epochs that a packet names, if they are greater than all known ones.
func (m *Machine) learnEpochs(p *heartbeat.Packet) {
	m.isNewDirectory = m.isNewDirectory && !m.showsClusterHistory(p)
	// The cache's log and the list of voters name the epoch of the master that wrote them.
	latestTerm := max(p.MaxEpoch, p.Log.Epoch, p.Voters.Epoch)
	seen := max(latestTerm, p.Epoch, p.Asks, p.Promise.Epoch)
	if seen > m.disk.MaxEpoch {
		if m.disk.MaxEpoch > 0 && seen-m.disk.MaxEpoch > 1000 {
			m.emit(Event{Type: EventEpochJump, Peer: p.Instance, Epoch: seen})
		}
		m.disk.MaxEpoch = seen
		m.requestSave()
	}
	if latestTerm > m.disk.Reigned {
		m.disk.Reigned, m.lastMaster = latestTerm, heartbeat.InstanceID{}
		m.requestSave()
	}
	if p.State == heartbeat.StateMaster || p.State == heartbeat.StateDraining {
		m.recordTerm(p.Epoch, p.Instance)
	}
}

// isMissing reports whether the peer p went silent without saying goodbye, and has not restarted since.
func (m *membership) isMissing(p *peer) bool {
	vanished := p.everConfirmed && !p.left && !m.isHeard(p)
	return vanished && m.isLatestOfNode(p) && !p.isWitness() && !m.isRemoved(p.seat())
}

func (m *Machine) handleLeave(sender *peer) {
	if sender.left {
		return
	}
	sender.left = true
	m.emit(Event{Type: EventPeerLeft, Peer: sender.Instance, Detail: "said goodbye"})
}

// handleDeath marks an instance as dead if o, the proof of its death, is genuine: o.Secret must match the hash that
// the instance published in its heartbeats. "at" is the latest possible time of death, or 0 if unknown.
func (m *Machine) handleDeath(o heartbeat.Obituary, at time.Duration) {
	if at <= 0 || at > m.now {
		at = m.now
	}
	if f := &m.follow; f.obituary == o && f.termEnded && at < f.diedAt {
		f.diedAt, m.turn = at, claimTurn{} // the death of this master was known already, but now its time is more exact
	}
	p := m.peer(o.Instance)
	if p == nil || p.provedDead || o.Instance == m.cfg.Self || !m.on(RuleObituary) ||
		heartbeat.ObituaryHash(o.Instance, o.Secret) != p.ObitHash {
		return
	}
	p.provedDead = true
	m.emit(Event{Type: EventPeerLeft, Peer: p.Instance, Detail: "is proved dead"})
	if m.promise.to == p.Instance {
		m.promise.to = heartbeat.InstanceID{}
	}
	if m.follow.Instance == p.Instance && !m.follow.termEnded {
		m.follow.termEnded = true
		m.follow.obituary, m.follow.diedAt = o, at
		m.noteNoMaster(CauseObituary, at)
	}
	m.turn = claimTurn{}
}

// isAwaitedVoter reports whether p is a voter that has vanished without notice, and may return.
func (m *leadership) isAwaitedVoter(p *peer) bool {
	return p.presumedRunning() && m.votesOf(p) > 0 && m.isLatestOfNode(p)
}

// tickPeers runs with each heartbeat of this instance. It reports the peers that fell silent, and
// forgets those that have been silent for long.
func (m *Machine) tickPeers() {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		silence := m.now - p.heardAt
		if !m.isHeard(p) || !m.state.Reigns() {
			p.conflictAt = 0
		}
		if !p.silenceReported && !p.left && !p.provedDead && silence > max(m.t.Lease, p.Lease()*4/5)/2 {
			p.silenceReported = true
			if p.everConfirmed {
				e := Event{Type: EventSilent, Peer: p.Instance, Name: p.Name, Addr: p.Cache}
				if p.Instance == m.follow.Instance {
					e.Epoch = m.follow.Epoch
				}
				m.emit(e)
			}
		}
		over := silence > 10*m.t.Down && p.Instance != m.follow.Instance && !m.isAwaitedVoter(p)
		if over && m.isMissing(p) {
			m.missing = append(m.missing[max(0, len(m.missing)+1-maxMissing):], p)
		}
		return over
	})
	m.missing = slices.DeleteFunc(m.missing, func(p *peer) bool { return m.now-p.heardAt > missingShownFor })
	m.checkFault()
	m.handOverIfRemoved()
	m.updateVoters()
}
