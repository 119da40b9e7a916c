package election

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A state directory that was restored from a snapshot has forgotten records that its votes were counted for, and
// cannot know that. So each instance notes how far it has come, and its peers remember that. See PROTOCOL.md §6.10.

// Progress is what an instance stores so that an old copy of a state directory is noticed.
type Progress struct {
	// Reached is the furthest position in the cache's log that this instance has ever reached. An instance without
	// a copy of the cache uses its master's position.
	Reached heartbeat.LogPos
	Voters  [heartbeat.MaxSeats]VoterProgress
	// Generation is the Config.Generation in which Voters was noted. Backups are not all of one moment, so what the
	// restored directories remember of each other is void in another generation.
	Generation uint64
}

// VoterProgress is the greatest Progress.Reached that a voter has sent.
type VoterProgress struct {
	Voter   heartbeat.Machine
	Reached heartbeat.LogPos
}

// progress is the present Progress, and how far it is stored.
type progress struct {
	Progress
	stored Progress
	saveAt time.Duration // earliest time of the next save
	stale  bool          // a peer has said that this directory is an old copy
}

func newProgress(stored Progress, generation uint64) progress {
	if stored.Generation != generation {
		stored = Progress{Reached: stored.Reached, Generation: generation}
	}
	return progress{Progress: stored, stored: stored}
}

// noteSaved ignores a report that a later one has overtaken.
func (p *progress) noteSaved(saved Progress) {
	if !saved.Reached.Less(p.stored.Reached) {
		p.stored = saved
	}
}

// progressSaveInterval is the least time between two saves of the Progress, which changes with each record.
const progressSaveInterval = 500 * time.Millisecond

func (m *membership) tracksProgress() bool { return m.commitsByQuorum() && m.on(RuleRestored) }

// tickProgress runs with each heartbeat of this instance.
func (m *Machine) tickProgress() {
	if m.now >= m.progress.saveAt {
		m.saveProgress()
	}
}

// saveProgress requests a save if the Progress has changed, or if its last save has failed.
func (m *Machine) saveProgress() {
	p, log := &m.progress, m.log
	if master := m.peer(m.follow.Instance); master != nil && m.copyFlags.Has(heartbeat.CopyNone) {
		log = master.Log
	}
	if p.Reached.Less(log) {
		p.Reached = log
	}
	if m.tracksProgress() && p.Progress != p.stored {
		m.out.Progress, p.saveAt = new(p.Progress), m.now+progressSaveInterval
	}
}

// publishedProgress returns the section for an outgoing packet. It has only a position that is stored, so a directory
// never sends less than before, whatever ends its process.
func (m *Machine) publishedProgress() heartbeat.Progress {
	if !m.tracksProgress() {
		return heartbeat.Progress{}
	}
	out := heartbeat.Progress{Sent: true, Reached: m.progress.stored.Reached}
	free := out.Stale[:]
	for _, p := range m.peers {
		if p.staleReportedAt > 0 && p.ackedSendTime > p.staleReportedAt {
			p.stale = false // it has received a packet that said so
		}
		if !p.stale || !m.isHeard(p) || len(free) == 0 {
			p.staleReportedAt = 0
			continue
		}
		if p.staleReportedAt == 0 {
			p.staleReportedAt = m.now
		}
		free[0], free = shortID(p.Instance), free[1:]
	}
	for _, p := range m.peers {
		if m.isNotifiedStaleClone(p) && len(free) > 0 {
			free[0], free = shortID(p.Instance), free[1:]
		}
	}
	return out
}

// isNotifiedStaleClone reports whether p runs on an old copy whose original may still run, and has been told so.
func (m *membership) isNotifiedStaleClone(p *peer) bool {
	return p.staleClone && !p.stale && m.isHeard(p)
}

// noteProgress compares the packet p of the sender with what this instance remembers of that voter, and updates it.
// Only the first packet of a process is compared with those of others, because a clone may run beside it and be ahead.
func (m *Machine) noteProgress(sender *peer, p *heartbeat.Packet) {
	if !p.Progress.Sent || !m.tracksProgress() {
		return
	}
	seat := heartbeat.Seat{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	reached, known := p.Progress.Reached, m.progress.Voters[:]
	i := slices.IndexFunc(known, func(v VoterProgress) bool { return v.Voter.Node == seat.Node })
	before := sender.Progress.Reached // a virtual machine can also be put back together with its processes
	if sender.Seq == 0 && i >= 0 && claimsToBe(p, known[i].Voter) {
		before = known[i].Reached
	}
	// The log can be ahead of what was noted, such as after it has caught up under an earlier release.
	sender.stale = sender.stale || reached.Less(before) && p.Log.Less(before)

	m.noteStaleClone(sender, p, seat)

	if _, listed := m.voters.Find(seat); !listed {
		return
	}
	if i < 0 {
		i = slices.IndexFunc(known, func(v VoterProgress) bool {
			at, _ := m.voters.Find(heartbeat.Seat{Node: v.Voter.Node})
			return at < 0
		})
	}
	if i >= 0 && (known[i].Voter != seat.Machine() || known[i].Reached.Less(reached)) {
		known[i] = VoterProgress{Voter: seat.Machine(), Reached: reached}
	}
}

// noteStaleClone notes whether the sender of p runs on an old copy whose original may still run. The copy's marks are
// remembered apart from its processes, because it may be switched off for any time.
func (m *Machine) noteStaleClone(sender *peer, p *heartbeat.Packet, seat heartbeat.Seat) {
	known := slices.Index(m.staleClones, seat.Machine())
	if sender.Seq == 0 {
		original := func(q *peer) bool { return q.Node == p.Node && q.presumedRunning() && m.isListed(q) }
		sender.staleClone = known >= 0 || sender.stale && slices.ContainsFunc(m.peers, original)
	}
	at, listed := m.voters.Find(seat)
	if _, admitted := p.Voters.Find(seat); admitted && m.voters.Older(&p.Voters) {
		listed = true // this instance has missed the admission
	}
	if at < 0 || listed && !sender.stale {
		sender.staleClone = false
	}
	switch {
	case !sender.staleClone && known >= 0:
		m.staleClones = slices.Delete(m.staleClones, known, known+1)
	case sender.staleClone && known < 0 && !listed:
		m.staleClones = append(m.staleClones[max(0, len(m.staleClones)+1-maxMissing):], seat.Machine())
	}
}

// isStaleClone reports whether this instance or a peer knows that p runs on an old copy. Its vote then does not count with
// those of other unlisted voters, because the originals may have a master beyond a split.
func (m *membership) isStaleClone(p *peer) bool {
	return p.staleClone || slices.ContainsFunc(m.peers, func(q *peer) bool { return q.reportsStale(p.Instance) })
}

func (p *peer) reportsStale(id heartbeat.InstanceID) bool {
	return slices.Contains(p.Progress.Stale[:], shortID(id))
}

// claimsToBe reports whether the sender of p, which has the id of the voter, presents itself as that directory: by its
// mark, or as a container that was made anew on it.
func claimsToBe(p *heartbeat.Packet, voter heartbeat.Machine) bool {
	return p.Mark == voter.Mark || p.Former == voter.Node
}

// handleStale takes this instance's vote away if the peer p says that its directory is an old copy. A master then
// admits it like a new one. A renamed container gives its id up too, or it could still vote with another like it.
//
// A master that works goes on, because its term has begun with what the directory has.
func (m *Machine) handleStale(p *peer) {
	named := m.tracksProgress() && p.reportsStale(m.cfg.Self)
	works := m.state.Reigns() && m.state != heartbeat.StateOpening
	if !named || m.progress.stale || works || m.wasRemoved() {
		return
	}
	m.progress.stale = true
	const text = "this state directory is older than a peer remembers it, so it is a clone or was restored from a " +
		"snapshot; it has no vote until a master admits it"
	m.emit(Event{Type: EventClone, Peer: p.Instance, Name: p.Name, Detail: text})
	if m.state == heartbeat.StateClaiming && !m.isForced() {
		m.withdraw("its state directory is an old copy")
	}
	if m.wasRenamed() && !m.isListed(m.self()) {
		m.chooseNewID()
	} else {
		m.chooseNewMark()
	}
}

// shortID returns an instance as heartbeat.Progress.Stale names it. The last bit is set, because zeros name nobody.
func shortID(id heartbeat.InstanceID) [4]byte { return [4]byte{id[0], id[1], id[2], id[3] | 1} }
