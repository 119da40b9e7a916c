package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// A state directory that was restored from a snapshot lacks records that it had acknowledged, and cannot detect that by
// itself. So each instance publishes the furthest log position that it has reached, and its peers remember it. An
// instance that falls back behind that position is stale. See PROTOCOL.md §6.10.

// Progress records how far this instance and the voters have got in the cache's log. It is stored so that a state
// directory that was restored from an old snapshot is noticed, because that directory falls behind its earlier
// position.
type Progress struct {
	// Reached is the furthest position in the cache's log that this instance has ever reached. An instance without
	// a copy of the cache uses its master's position.
	Reached heartbeat.LogPos
	Voters  [announce.MaxSeats]VoterProgress
	// Generation is the Config.Generation under which Voters was stored. Voters is discarded when the generation
	// changes, because the directories are then restored from backups of different ages.
	Generation uint64
}

// VoterProgress is the greatest Progress.Reached that a voter has sent.
type VoterProgress struct {
	Voter   announce.Machine
	Reached heartbeat.LogPos
}

// progressTracker is this instance's current Progress, together with the last one that has reached the disk.
type progressTracker struct {
	Progress
	stored     Progress
	nextSaveAt time.Duration // earliest time of the next save
	// peerSaysItIsOld is true if a peer has reported that this state directory is an old copy.
	peerSaysItIsOld bool
}

func newProgressTracker(stored Progress, generation uint64) progressTracker {
	if stored.Generation != generation {
		stored = Progress{Reached: stored.Reached, Generation: generation}
	}
	return progressTracker{Progress: stored, stored: stored}
}

// markStored records that a Progress has reached the disk, unless a later one is already known to be there.
func (p *progressTracker) markStored(saved Progress) {
	if !saved.Reached.Less(p.stored.Reached) {
		p.stored = saved
	}
}

// progressSaveInterval is the least time between two saves of the Progress, which changes with each record.
const progressSaveInterval = 500 * time.Millisecond

// tracksProgress reports whether this instance publishes and checks log positions, to notice outdated state
// directories.
func (m *membership) tracksProgress() bool { return m.commitsByQuorum() && m.ruleOn(rule.Restored) }

// tickProgress saves the Progress if the next save is due. It runs with each heartbeat of this instance.
func (m *Machine) tickProgress() {
	if m.now >= m.progress.nextSaveAt {
		m.saveProgress()
	}
}

// saveProgress requests a save if the Progress has changed, or if its last save has failed.
func (m *Machine) saveProgress() {
	p := &m.progress
	log := m.log

	// An instance without a copy of the cache has no log, so it records the position of its master.
	if master := m.peer(m.followed.Instance); master != nil && m.copyFlags.Has(heartbeat.CopyNone) {
		log = master.Log
	}

	if p.Reached.Less(log) {
		p.Reached = log
	}

	if m.tracksProgress() && p.Progress != p.stored {
		m.out.Progress = new(p.Progress)
		p.nextSaveAt = m.now + progressSaveInterval
	}
}

// progressSection returns Packet.Progress for an outgoing packet: the furthest log position of this instance, and the
// peers whose state directories are outdated. It sends only a position that is already on disk, so that a crash cannot
// make this instance look outdated.
func (m *Machine) progressSection() heartbeat.Progress {
	if !m.tracksProgress() {
		return heartbeat.Progress{}
	}

	out := heartbeat.Progress{Sent: true, Reached: m.progress.stored.Reached}
	free := out.Stale[:]
	for _, p := range m.peers {
		if p.staleReportedAt > 0 && p.ackedPacketSentAt > p.staleReportedAt {
			// The peer has acknowledged a packet that named it as stale, so it need not be named again.
			p.stateIsStale = false
		}

		if !p.stateIsStale || !m.isHeard(p) || len(free) == 0 {
			p.staleReportedAt = 0
			continue
		}

		if p.staleReportedAt == 0 {
			p.staleReportedAt = m.now
		}
		free[0] = shortID(p.Instance)
		free = free[1:]
	}

	// Any free entries name the outdated clones that have acknowledged the news already. The other peers still need it,
	// so that they do not let such clones elect a master.
	for _, p := range m.peers {
		if m.isNotifiedStaleClone(p) && len(free) > 0 {
			free[0] = shortID(p.Instance)
			free = free[1:]
		}
	}
	return out
}

// isNotifiedStaleClone reports whether the peer p is an outdated clone that knows it. Such a peer runs on an old copy
// of a state directory whose original may still run, and has acknowledged a packet that says so.
func (m *membership) isNotifiedStaleClone(p *peer) bool {
	return p.staleClone && !p.stateIsStale && m.isHeard(p)
}

// checkPeerProgress notices a peer whose state directory has gone back in time, for example to a snapshot. It records
// the log position in the packet p, and marks the sender as stale if it had reached a further position before.
//
// A restarted voter is compared with its earlier processes only at its first packet. Later on, a clone of it may be
// running too, and be ahead.
func (m *Machine) checkPeerProgress(sender *peer, p *heartbeat.Packet) {
	if !p.Progress.Sent || !m.tracksProgress() {
		return
	}

	seat := announce.Seat{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	reached := p.Progress.Reached
	known := m.progress.Voters[:]
	i := slices.IndexFunc(known, func(v VoterProgress) bool { return v.Voter.Node == seat.Node })

	// A running process can fall back too, if its virtual machine is restored from a snapshot with its memory.
	before := sender.Progress.Reached
	if sender.Seq == 0 && i >= 0 && usesStateDirOf(p, known[i].Voter) {
		before = known[i].Reached
	}
	// The log can be ahead of the published position, for example if it has grown while the peer had no quorum,
	// and so stored none. Such a peer has lost nothing.
	sender.stateIsStale = sender.stateIsStale || (reached.Less(before) && p.Log.Less(before))

	m.trackStaleClone(sender, p, seat)

	// Positions are stored only for the voters.
	if _, listed := m.voters.Find(seat); !listed {
		return
	}

	// Use the entry of a machine that is no longer a voter, or an unused one.
	if i < 0 {
		i = slices.IndexFunc(known, func(v VoterProgress) bool {
			at, _ := m.voters.Find(announce.Seat{Node: v.Voter.Node})
			return at < 0
		})
	}

	// Start anew if the entry belongs to another state directory. Otherwise the stored position only grows.
	if i >= 0 && (known[i].Voter != seat.Machine() || known[i].Reached.Less(reached)) {
		known[i] = VoterProgress{Voter: seat.Machine(), Reached: reached}
	}
}

// trackStaleClone records whether the sender of p runs on an old copy of a state directory whose original may still
// run. Such a clone is remembered by its id and mark, and not by its process, because it may be switched off and return
// much later.
func (m *Machine) trackStaleClone(sender *peer, p *heartbeat.Packet, seat announce.Seat) {
	known := slices.Index(m.staleClones, seat.Machine())

	// The first packet of a process decides. It is a clone if it was known as one, or if it is outdated while the
	// listed voter with its id is presumed to be running.
	if sender.Seq == 0 {
		original := func(q *peer) bool { return q.Node == p.Node && q.presumedRunning() && m.isListedVoter(q) }
		sender.staleClone = known >= 0 || (sender.stateIsStale && slices.ContainsFunc(m.peers, original))
	}

	at, listed := m.voters.Find(seat)
	if _, admitted := p.Voters.Find(seat); admitted && m.voters.Older(&p.Voters) {
		// The sender has a newer list of voters, which admits it.
		listed = true
	}

	// The clone stops being a danger once its id is not among the voters, or it has been admitted as a voter itself.
	if at < 0 || (listed && !sender.stateIsStale) {
		sender.staleClone = false
	}

	switch {
	case !sender.staleClone && known >= 0:
		m.staleClones = slices.Delete(m.staleClones, known, known+1)
	case sender.staleClone && known < 0 && !listed:
		// Remember at most maxMissing clones, and drop the oldest.
		m.staleClones = append(m.staleClones[max(0, len(m.staleClones)+1-maxMissing):], seat.Machine())
	}
}

// isStaleClone reports whether this instance or a peer knows that p runs on an old copy of a state directory whose
// original may still run. Such clones must not elect a master among themselves, because the originals may have one on
// the other side of a network split.
func (m *membership) isStaleClone(p *peer) bool {
	return p.staleClone || slices.ContainsFunc(m.peers, func(q *peer) bool { return q.reportsStale(p.Instance) })
}

// reportsStale reports whether the peer's last packet says that the given instance runs on an outdated state directory.
func (p *peer) reportsStale(id heartbeat.InstanceID) bool {
	return slices.Contains(p.Progress.Stale[:], shortID(id))
}

// usesStateDirOf reports whether the sender of p, which has the voter's id, uses the voter's state directory. It does
// if it has the same mark, or if it is a container that was recreated on that directory.
func usesStateDirOf(p *heartbeat.Packet, voter announce.Machine) bool {
	return p.Mark == voter.Mark || p.Former == voter.Node
}

// handleStaleReport gives up this instance's vote if the peer p reports that our state directory is an old copy, such
// as a restored snapshot. The instance chooses a new mark, so that it no longer matches its entry in the list of
// voters. A master can then admit it like a new one. A renamed container chooses a new id instead, because with its old
// id it could still elect a master together with another renamed container.
//
// A master that has already started its work keeps its vote, because its term is based on the records in this
// directory.
func (m *Machine) handleStaleReport(p *peer) {
	named := m.tracksProgress() && p.reportsStale(m.cfg.Self)
	works := m.state.Reigns() && m.state != heartbeat.StateOpening
	isNews := named && !m.progress.peerSaysItIsOld
	if !isNews || works || m.wasRemoved() {
		return
	}

	m.progress.peerSaysItIsOld = true
	const text = "this state directory is older than a peer remembers it, so it is a clone or was restored from a " +
		"snapshot; it has no vote until a master admits it"
	m.emit(Event{Type: EventClone, Peer: p.Instance, Name: p.Name, Detail: text})

	if m.state == heartbeat.StateClaiming && !m.isForced() {
		m.withdrawClaim("its state directory is an old copy")
	}

	if m.wasRenamed() && !m.isListedVoter(m.self()) {
		m.chooseNewID()
	} else {
		m.chooseNewDirectoryMark()
	}
}

// shortID shortens an instance id for heartbeat.Progress.Stale. It sets the last bit, because four zero bytes stand for
// an empty entry there.
func shortID(id heartbeat.InstanceID) [4]byte { return [4]byte{id[0], id[1], id[2], id[3] | 1} }
