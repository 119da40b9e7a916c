package election

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// follow makes p the master of the last term, and this instance its slave.
func (r *rig) follow(p *peer) {
	p.State = heartbeat.StateMaster
	p.Epoch = r.lastTerm
	if r.cfg.Quorum > 0 {
		p.Asks = r.lastTerm
	}

	r.master = p
	r.followMaster(p)
}

// withEndedTerm ends the term of the followed master.
func withEndedTerm(r *rig) { r.followed.termEnded = true }

// seeResignation lets the master b resign at the given record, and name the successor.
func (r *rig) seeResignation(successor heartbeat.InstanceID, record uint64) {
	r.follow(r.b)
	r.b.State = heartbeat.StateSlave
	resigned := heartbeat.Resignation{Instance: r.b.Instance, Epoch: 5, Heir: successor, Log: rigRecord(record)}
	r.handleResignation(&resigned, CauseSwitchover)
}

// resignFor lets the master c resign and name the given successor.
func (r *rig) resignFor(successor heartbeat.InstanceID) {
	r.follow(r.c)
	r.c.State = heartbeat.StateSlave
	r.followed.termEnded = true
	r.noMasterSince = r.now
	r.resignation.Resignation = heartbeat.Resignation{Instance: r.c.Instance, Epoch: quorumRigEpoch, Heir: successor}
}

// seeStepDown lets the master b become a slave without a resignation.
func (r *rig) seeStepDown() {
	r.follow(r.b)
	r.b.State = heartbeat.StateSlave
	r.handleNonMasterPacket(r.b, &r.b.Packet)
}

// seeDeath lets the master b die, and delivers the proof.
func (r *rig) seeDeath() {
	r.follow(r.b)
	r.handleDeath(obituaryOf(r.b), r.now)
}

// seeRefusal lets the host of the master b refuse a connection.
func (r *rig) seeRefusal() {
	r.follow(r.b)
	r.handleRefusedConnection(r.b.Instance)
}

// beginEmbargo makes this instance one that has just started, and does not vote for a new master yet.
func (r *rig) beginEmbargo() { r.noVotingUntil = r.now + time.Second }

// storeState completes all saves that were requested.
func (r *rig) storeState() {
	r.disk.dirty = false
	r.disk.saveSeq++
	r.handleSaved(r.disk.saveSeq)
}

// campaign starts a claim, and stores its epoch.
func (r *rig) campaign(kind claimKind) {
	r.startClaim(kind)
	r.storeState()
}

// announceOwnClaim lets this instance claim the next epoch. The claim is stored and sent.
func (r *rig) announceOwnClaim() {
	r.state = heartbeat.StateClaiming
	r.claim = claim{
		epoch:        r.nextEpoch(),
		previousVote: storedVote{epoch: r.disk.Granted},
		stored:       true,
		firstSeq:     r.sentAgo(0),
		announcedAt:  r.now,
	}
	r.disk.Granted = r.claim.epoch
	r.disk.GrantedTo = r.cfg.Self
	r.renewOwnPromise()
}

// claimByForce lets this instance claim on an operator's order.
func (r *rig) claimByForce() {
	r.announceOwnClaim()
	r.claim.kind = claimForced
}

// sentAgo records a packet that this instance sent the given time ago, and returns its sequence number.
func (r *rig) sentAgo(ago time.Duration) uint64 {
	r.lastSentSeq++
	r.sentPackets[r.lastSentSeq] = sentPacket{seq: r.lastSentSeq, at: r.now - ago, toEveryone: true}
	return r.lastSentSeq
}

// grant lets p vote for this instance's term or claim, in answer to a packet that was sent the given time ago.
func (r *rig) grant(p *peer, ago time.Duration) {
	p.votedOnSeq = r.sentAgo(ago)
	p.voteEpoch = r.epoch()
	p.Promise = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: p.voteEpoch, Seq: p.votedOnSeq}
}

// collectVotes sends a heartbeat, which all peers answer with their votes.
func (r *rig) collectVotes() {
	r.sendEverywhere(heartbeat.KindHeartbeat)
	for _, p := range r.peers {
		p.votedOnSeq = r.lastSentSeq
		p.voteEpoch = r.epoch()
	}
}

// win makes this instance the master of the latest epoch, with its own vote and fresh votes of the given peers. Its
// work has not started.
func (r *rig) win(voters ...*peer) {
	r.state = heartbeat.StateOpening
	r.noMasterSince = 0
	r.term = term{epoch: r.disk.Reigned, firstSeq: r.sentAgo(0)}
	r.term.logCatchUp = logCatchUp{wonAt: r.now, logLastGrewAt: r.now, logEndAtLastGrowth: r.log}

	r.renewOwnPromise()
	for _, p := range voters {
		r.grant(p, 0)
	}
}

// lead is like win, but the work has started.
func (r *rig) lead(voters ...*peer) {
	r.win(voters...)
	r.state = heartbeat.StateMaster
	r.mayWorkUntil = r.leaseUntil()
}

func (r *rig) winWithAllVotes() { r.win(r.peers...) }

func (r *rig) leadWithAllVotes() { r.lead(r.peers...) }

// leadByForce makes this instance a master that an operator has forced.
func (r *rig) leadByForce(voters ...*peer) {
	r.lead(voters...)
	r.term.forced = true
}

// leadRestoredWithDatabase makes this instance the master of a restored cluster by the vote of the database d. The
// other machines of that cluster are silent. The old machine x has a database on its list too.
func (r *rig) leadRestoredWithDatabase() {
	r.restoreBackup()
	r.silence(r.b, r.c)
	r.d = r.addDatabase()
	r.voters.Seats[2] = r.d.seat()
	r.packet.Voters.Seats[2] = r.d.seat()
	r.lead(r.d)
}

// leadWithCommits makes this instance a master that commits by a quorum, and has published its holders.
func (r *rig) leadWithCommits() {
	r.useCommits()
	r.leadWithAllVotes()
	r.publishHolders()
}

// orderSwitchover makes this instance a master that has asked b to take over, and may wait a minute for it.
func (r *rig) orderSwitchover() {
	r.cfg.HandoverWait = time.Minute
	r.leadWithAllVotes()
	r.orderHandover(Handover{To: r.b.Instance, Cause: CauseSwitchover})
}

// stopWithOnlyWholeCopy stops this instance while both peers are still copying the cache.
func (r *rig) stopWithOnlyWholeCopy() {
	r.cfg.HandoverWait = time.Minute
	r.b.Flags |= heartbeat.FlagCopying
	r.c.Flags |= heartbeat.FlagCopying
	r.beginStop(CauseStop)
}

// leadWithSpare makes this instance a master that wants to replace the silent voter c by the spare d.
func (r *rig) leadWithSpare() {
	r.offerSpare()
	r.lead(r.b, r.d)
}
