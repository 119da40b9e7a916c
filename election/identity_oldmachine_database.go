package election

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// One machine from before a restore (an old machine) and a witness database are a quorum, so a restored cluster would
// always give way to them. But the database's record of its vote, the register, names one master at a time. If the old
// machine reads the register on which the restored cluster depends, only one of the two can run the service, and the
// restored cluster may go on. See PROTOCOL.md §6.11.

// databaseNode identifies the witness database in lists of voters. It equals dbvote.Node.
var databaseNode = heartbeat.NewNodeID("", "(witness)")

// databaseIDOf returns the id under which an instance lists its witness database in Packet.Heard. Package witness
// derives the id in the same way.
func databaseIDOf(instance heartbeat.InstanceID) [8]byte {
	sum := sha256.Sum256(append([]byte("witness"), instance[:]...))
	return [8]byte(sum[:8])
}

// databaseEvidence shows whether a machine from before a restore uses the same witness database as this instance. It is
// collected from the packets of one process of that machine.
type databaseEvidence struct {
	// register identifies, by its mark, the record in the witness database from which the old machine has learned that
	// this instance is master. It is 0 until the old machine has done so.
	register uint16
	// hadPeers is true if the old machine has received packets of other machines. It may then have learned of this
	// master from them, and not from the database.
	hadPeers bool
	// dueAt is until when this master waits for the evidence. It is 0 unless the old machine has just started.
	dueAt time.Duration
}

// databaseEvidenceOf updates the evidence that the sender of p, a machine from before a restore, uses the same witness
// database as this master. before is the entry for its previous packet.
//
// That machine drops the heartbeats of the restored master. If it names this master all the same, and receives packets
// from nobody but its database, it has seen this master renew the vote there. Comparing the lists of voters would prove
// nothing: a new register has another mark, whether it has replaced the old one or lies in a second database.
func (m *leadership) databaseEvidenceOf(p *heartbeat.Packet, before oldMachine) databaseEvidence {
	e := databaseEvidence{dueAt: never}
	if before.instance == p.Instance {
		e = before.database
	}

	database := databaseIDOf(p.Instance)
	isMachine := func(h heartbeat.Heard) bool { return h.Instance != database }
	e.hadPeers = e.hadPeers || slices.ContainsFunc(p.Heard, isMachine)

	if p.Master.Instance == m.cfg.Self && !e.hadPeers && m.hasDatabaseVote() {
		e.register = m.database().Mark
	}

	e.dueAt = min(e.dueAt, m.latestStepDownFor(p))
	return e
}

// latestStepDownFor returns when this master has to step down, so that its work has ended before the sender of p can
// try to become master. An instance that has just started only listens for one lease. The sequence number of its packet
// shows how much of that time has passed at most. The result is 0 if the sender may have finished listening.
func (m *membership) latestStepDownFor(p *heartbeat.Packet) time.Duration {
	if p.State != heartbeat.StateListening || p.Seq > uint64(p.Retries) {
		return 0
	}

	// The time between two heartbeats varies by up to 5 %.
	longestInterval := p.Delay + p.Delay/20
	listened := time.Duration(p.Seq-1) * longestInterval
	timeToStopWork := m.timers.Down - m.timers.Lease
	return m.now + p.Lease() - listened - timeToStopWork
}

// evidenceDueAt returns until when the master of a restored cluster may work while a machine from before the restore is
// starting. That machine and a witness database could elect a second master, unless it is the database that votes for
// this master. Evidence of that has to arrive by the returned time, which is in the far future if none is awaited. The
// time limits Output.Guard, because the work has to end in time even if this process is paused.
func (m *leadership) evidenceDueAt() time.Duration {
	dueAt := never
	if m.votersAgreed() || !m.needsVotes() {
		return dueAt
	}

	for _, o := range m.oldMachines {
		isAwaited := m.now < o.database.dueAt && !m.readsSameRegister(o)
		if isAwaited && m.oldVotesSuffice(o, false) {
			dueAt = min(dueAt, o.database.dueAt)
		}
	}
	return dueAt
}

// readsSameRegister reports whether o, a machine from before a restore, was seen to use the same record in the witness
// database as this instance does now.
func (m *membership) readsSameRegister(o oldMachine) bool {
	database := m.database()
	return database != nil && o.database.register == database.Mark
}

// discountsDatabase reports whether the vote of the witness database is unavailable to the machines that are left over
// from before a restore. The database votes for one master at a time, so that is the case if the restored cluster
// depends on the vote, and each old machine is known to use the same record in the database. An old machine that has
// just started gets some time to show that, provided that this master has the vote.
func (m *leadership) discountsDatabase() bool {
	for _, o := range m.oldMachines {
		isAwaited := m.now < o.database.dueAt && m.hasDatabaseVote()
		if !isAwaited && !m.readsSameRegister(o) {
			return false
		}
	}
	return m.dependsOnDatabase()
}

// database returns the peer that stands for the witness database, or nil.
func (m *membership) database() *peer {
	i := slices.IndexFunc(m.peers, (*peer).isWitness)
	if i < 0 {
		return nil
	}
	return m.peers[i]
}

// hasDatabaseVote reports whether this instance is master, and has a vote of the database that has not expired.
func (m *leadership) hasDatabaseVote() bool {
	database := m.database()
	if database == nil || !m.state.Reigns() {
		return false
	}

	askedAt, ok := m.sentAt(database.votedOnSeq)
	return ok && m.now < askedAt+m.lease()
}

// dependsOnDatabase reports whether this instance has the vote of the database, or cannot be master without it.
func (m *leadership) dependsOnDatabase() bool {
	votes := int(m.cfg.Votes)
	for _, p := range m.peers {
		isRestoredMachine := !p.isWitness() && p.Voters.Epoch == 0
		if isRestoredMachine && m.isHeard(p) {
			votes += int(p.seat().Votes)
		}
	}
	return m.hasDatabaseVote() || votes < int(m.voters.Quorum)
}
