package election

import (
	"net/netip"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// A cluster that was restored from a backup on two of three machines has no agreed list of voters yet. So it would give
// way to any machine that still has the list from before the restore, which is called an old machine here. The restored
// cluster ignores old machines while they cannot run the service. See PROTOCOL.md §6.11.

// restoredEpochGap is used to recognise a cache log that was restored from a backup. A restore raises the log's epoch
// by ten million or more. So a list of voters whose epoch is at least this far behind a log dates from before the
// restore. The log serves as the sign because the other machines copy it, while only one machine stores that it was
// restored.
const restoredEpochGap = 9 * forcedEpochGap

// oldMachine is an instance whose list of voters is from before the restore, as its last packet describes it.
type oldMachine struct {
	instance heartbeat.InstanceID
	seq      uint64
	seat     announce.Seat
	voters   announce.Voters
	// hasMaster is true if the machine reports a master of the earlier cluster.
	hasMaster bool
	// heardUntil is the time from which the machine counts as silent.
	heardUntil time.Duration
	hidden     []hiddenPeer
	database   databaseEvidence
}

// hiddenPeer is an instance whose packets reach a machine from before the restore, but not this instance, for example
// because of a firewall.
type hiddenPeer struct {
	first heartbeat.Heard // the old machine's first report of this instance
	since time.Duration   // when that report arrived
	// runs is true if the hidden instance has gone on sending for 1.5 heartbeat intervals. One of its packets should
	// have arrived here in that time.
	runs bool
}

// predatesRestore reports whether the list of voters v dates from before this cluster was restored from a backup. A
// restore raises the epoch of the cache's log by millions. So v is such a list if it lacks this instance, and its epoch
// is far behind the log of this instance, or of one that has no list yet.
//
// Only the epochs of logs count. An epoch that this instance has merely learned remains known even after an operator
// has discarded the restored log.
func (m *eligibility) predatesRestore(v *announce.Voters) bool {
	if _, listed := v.Find(m.self().seat()); listed || v.Epoch == 0 {
		return false
	}

	logEpoch := m.log.Epoch
	for _, p := range m.peers {
		if p.Voters.Epoch == 0 && m.isHeard(p) {
			logEpoch = max(logEpoch, p.Log.Epoch)
		}
	}
	for _, s := range m.strangers {
		if !s.Agreed {
			logEpoch = max(logEpoch, s.Log.Epoch)
		}
	}

	return logEpoch >= v.Epoch+restoredEpochGap
}

// mayBeInRestoredCluster reports whether this instance may belong to a cluster that was restored from a backup. A
// restored cluster begins without an agreed list of voters, so every instance without one may. An empty instance may
// too if its list dates from before the restore, because it has then only copied the list from an old machine that
// started first.
func (m *eligibility) mayBeInRestoredCluster() bool {
	isEmpty := !m.disk.Served && m.log == heartbeat.LogPos{}
	return !m.votersAgreed() || (isEmpty && m.predatesRestore(&m.voters))
}

// ignoreOldMachine reports whether the packet p must be dropped because its sender is left over from before the cluster
// was restored from a backup. Such machines are ignored only while they have no master and are too few to elect one. A
// master that an operator has forced ignores nobody, because those machines follow it.
func (m *Machine) ignoreOldMachine(p *heartbeat.Packet, from netip.AddrPort) bool {
	isOld := m.mayBeInRestoredCluster() && m.predatesRestore(&p.Voters)
	m.trackOldMachine(p, isOld)
	if !isOld || m.isForced() || slices.ContainsFunc(m.oldMachines, m.mayRunService) {
		return false
	}

	// This instance has only copied the list from before the restore, and discards it.
	if m.votersAgreed() {
		m.voters = announce.Voters{Quorum: m.cfg.Quorum}
		m.disk.Voters = announce.Voters{}
		m.votersSaveSeq = m.requestSave()
	}

	// An old machine that was a peer until now must get no seat among the new voters.
	m.peers = slices.DeleteFunc(m.peers, func(q *peer) bool { return !q.isWitness() && q.Voters == p.Voters })
	m.recordStranger(p, from, true)
	return true
}

// trackOldMachine updates the entry of the sender of p in the list of machines from before a restore, or removes it
// unless isOld. It also removes the machines that are silent.
func (m *leadership) trackOldMachine(p *heartbeat.Packet, isOld bool) {
	// A packet that a later one has overtaken changes nothing.
	hasLaterPacket := func(o oldMachine) bool { return o.instance == p.Instance && o.seq > p.Seq }
	if slices.ContainsFunc(m.oldMachines, hasLaterPacket) {
		return
	}

	seat := announce.Seat{Node: [4]byte(p.Node[:4]), Mark: p.Mark}
	var before oldMachine
	if i := slices.IndexFunc(m.oldMachines, func(o oldMachine) bool { return o.seat == seat }); i >= 0 {
		before = m.oldMachines[i]
	}

	m.oldMachines = slices.DeleteFunc(m.oldMachines, func(o oldMachine) bool {
		return o.seat == seat || m.now > o.heardUntil
	})
	if isOld && len(m.oldMachines) < maxPeers {
		m.oldMachines = append(m.oldMachines, oldMachine{
			instance:   p.Instance,
			seq:        p.Seq,
			seat:       seat,
			voters:     p.Voters,
			hasMaster:  m.reportsOldMaster(p),
			heardUntil: m.now + 2*max(m.timers.Down, p.Lease()),
			hidden:     m.hiddenPeers(p, before.hidden),
			database:   m.databaseEvidenceOf(p, before),
		})
	}
}

// hiddenPeers returns the instances that the sender of p hears, but that are unknown here. before is the result for the
// sender's previous packet.
func (m *leadership) hiddenPeers(p *heartbeat.Packet, before []hiddenPeer) (list []hiddenPeer) {
	for _, heard := range p.Heard {
		if m.knowsInstance(heard.Instance) {
			continue
		}

		h := hiddenPeer{first: heard, since: m.now}
		isSame := func(b hiddenPeer) bool { return b.first.Instance == heard.Instance }
		if i := slices.IndexFunc(before, isSame); i >= 0 {
			h = before[i]
		}

		// The instance counts as running once it has sent further packets for more than 1.5 heartbeat intervals.
		h.runs = heard.Seq != h.first.Seq && m.now-h.since > p.Delay*3/2
		list = append(list, h)
	}
	return list
}

// knowsInstance reports whether the id of this instance, of a peer or of a machine from before a restore has the given
// prefix.
func (m *leadership) knowsInstance(prefix [8]byte) bool {
	return m.cfg.Self.Prefix() == prefix ||
		slices.ContainsFunc(m.peers, func(p *peer) bool { return p.Instance.Prefix() == prefix }) ||
		slices.ContainsFunc(m.oldMachines, func(o oldMachine) bool { return o.instance.Prefix() == prefix })
}

// reportsOldMaster reports whether the sender of p, a machine from before a restore, runs the service, is about to do
// so by force, or follows a master that is not of the restored cluster.
func (m *leadership) reportsOldMaster(p *heartbeat.Packet) bool {
	switch {
	case p.State.Reigns(), p.State == heartbeat.StateStopping:
		return true
	case p.State == heartbeat.StateClaiming: // A claim names the previous master, not a live one.
		return p.Flags.Has(heartbeat.FlagForced)
	case p.Master.Instance.IsZero(), p.Master.Instance == m.cfg.Self:
		return false
	}

	// A master that is unknown here, or that has an agreed list of voters, is not of the restored cluster.
	master := m.peer(p.Master.Instance)
	return master == nil || master.Voters.Epoch > 0
}

// mayRunService reports whether the machines that are left over from before a restore may run the service. They may if
// o, which is one of them, reports a master, or if they have enough votes to elect one by the list of voters that o
// has. Their witness database sends no heartbeats, so its vote is assumed to be available unless discountsDatabase
// rules that out.
func (m *leadership) mayRunService(o oldMachine) bool {
	return o.hasMaster || m.oldVotesSuffice(o, m.discountsDatabase())
}

// oldVotesSuffice reports whether the machines that are left over from before a restore have enough votes to elect a
// master. It counts by the list of voters of o, which is one of them. If isDiscounted is true, the vote of their
// witness database is left out.
//
// As in an election, original and reinstalled machines are counted separately, and one of the two groups has to reach
// the quorum. An instance whose packets reach o but not this instance is assumed to have one vote.
func (m *leadership) oldVotesSuffice(o oldMachine, isDiscounted bool) bool {
	var original, reinstalled int
	for _, h := range o.hidden {
		isLeftOut := isDiscounted && h.first.Instance == databaseIDOf(o.instance)
		if h.runs && !isLeftOut && !m.knowsInstance(h.first.Instance) {
			original++
		}
	}

	database, _ := o.voters.Find(announce.Seat{Node: [4]byte(databaseNode[:4])})
	if database >= 0 && !isDiscounted {
		original = max(original, int(o.voters.Seats[database].Votes)) // The database may be among the hidden peers.
	}

	for _, voter := range m.oldMachines {
		if i, same := o.voters.Find(voter.seat); same {
			original += int(o.voters.Seats[i].Votes)
		} else if i >= 0 {
			reinstalled += int(o.voters.Seats[i].Votes)
		}
	}
	return max(original, reinstalled) >= int(o.voters.Quorum)
}

// tickOldMachines ends this instance's claim or term as soon as the machines from before a restore, which it has
// ignored so far, may run the service. That can happen without a packet of theirs, when the vote of the witness
// database counts for them again.
func (m *Machine) tickOldMachines() {
	isIgnored := func(s Stranger) bool { return s.Ignored }
	if m.epoch() == 0 || m.votersAgreed() || !slices.ContainsFunc(m.strangers, isIgnored) {
		return
	}
	if !slices.ContainsFunc(m.oldMachines, m.mayRunService) {
		return
	}

	for i := range m.strangers {
		m.strangers[i].Ignored = false
	}
	m.stepDownForAgreedVoters()
}
