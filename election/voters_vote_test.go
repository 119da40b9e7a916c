package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// reinstallWithPeer gives this instance and b new state directories, which are not on the list of voters.
func (r *rig) reinstallWithPeer() {
	r.disk.Mark = 2
	r.b.Mark = 2
}

func (r *rig) hasLease() bool { return r.now < r.leaseUntil() }

// This master needs two votes, and has its own and that of b.
func TestLeaseRestsOnVotesThatAnswerPacketsOfTheTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a second voter renews", true, unchanged},
		{"its vote is for a greater epoch", true, func(r *rig) { r.b.voteEpoch++ }},
		{"it answers a packet from before the term", false, func(r *rig) { r.b.votedOnSeq = 1 }},
		{"it answers a packet that failed", false, func(r *rig) { r.handleSendFailed(r.b.votedOnSeq) }},
		{"the voter is at fault", false, func(r *rig) { r.b.State = heartbeat.StateFault }},
		{"it is a clone that still has the listed mark", true, func(r *rig) { r.b.staleClone = true }},
		{"the master's own vote went to another", false, func(r *rig) { r.promise.to = r.c.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.lead(r.b)
			c.vary(r)

			c.check(t, "has lease", r.hasLease())
		})
	}
}

// This master and its voter b both have new state directories, with the mark 2 where the list has 1. One such voter
// alone is never a majority, because the machine that it replaces may still run.
func TestReinstalledVotersCountOnlyAmongThemselves(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"two reinstalled voters", true, unchanged},
		{"a reinstalled voter and an original one", false, func(r *rig) { r.b.Mark = 1 }},
		{"one is a stale clone", false, func(r *rig) { r.b.staleClone = true }},
		{"a peer reports one as stale", false, func(r *rig) { r.c.Progress.Stale[0] = shortID(r.b.Instance) }},
		{"one alone has a quorum of votes", false, func(r *rig) {
			r.voters = votersNamed(2, "ac")
			r.voters.Seats[0].Votes = 2
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.reinstallWithPeer()
			r.lead(r.b)
			c.vary(r)

			c.check(t, "has lease", r.hasLease())
		})
	}
}

func TestClaimCountsOnlyVotesForItsEpochFromPeersWithoutANewerList(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the vote is for its epoch", true, unchanged},
		{"it is for a greater one", false, func(r *rig) { r.b.voteEpoch++ }},
		{"the voter has a newer list", false, func(r *rig) { r.b.Voters.N++ }},
		{"the rule to agree on a list is off", true, func(r *rig) {
			r.b.Voters.N++
			r.cfg.Off = rule.Agreed
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.announceOwnClaim()
			r.grant(r.b, 0)
			c.vary(r)

			c.check(t, "claim won", r.claimWon())
		})
	}
}

// The voter b has voted for this master, and has restarted as r.d. While the earlier vote is valid, the master knows
// that b cannot have voted for another instance.
func TestRestartedVoterIsBoundOnlyByItsUnexpiredVoteInThisTerm(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"its earlier process has voted", true, unchanged},
		{"that vote is a lease old", false, func(r *rig) { r.grant(r.b, r.timers.Lease) }},
		{"it answers a packet from before the term", false, func(r *rig) { r.b.votedOnSeq = 1 }},
		{"it answers a packet that failed", false, func(r *rig) { r.handleSendFailed(r.b.votedOnSeq) }},
		{"only another machine has voted", false, func(r *rig) { r.d = r.add("c") }},
		{"the term has ended, and this instance claims again", false, (*rig).announceOwnClaim},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.lead(r.b)
			r.d = r.add("b")
			c.vary(r)

			c.check(t, "is bound", r.promisedBeforeRestart(r.d))
		})
	}
}

// Original and reinstalled voters are counted separately, and a single reinstalled one counts for nothing.
// reinstallBoth reinstalls this instance and b, and silences c.
func TestReachableVotesAreThoseOfTheLargerGroupInContact(t *testing.T) {
	reinstallBoth := func(r *rig) {
		r.reinstallWithPeer()
		r.silence(r.c)
	}

	for _, c := range []rigCase[int]{
		{"all are in contact", 3, unchanged},
		{"one has restarted", 3, func(r *rig) { r.add("b") }},
		{"one misses our packets", 2, func(r *rig) { r.deafen(r.c) }},
		{"one is at fault", 2, func(r *rig) { r.c.State = heartbeat.StateFault }},
		{"one was reinstalled", 2, func(r *rig) { r.c.Mark = 2 }},
		{"two were reinstalled", 2, reinstallBoth},
		{"one of those misses our packets", 0, func(r *rig) {
			reinstallBoth(r)
			r.deafen(r.b)
		}},
		{"one of those is a stale clone", 0, func(r *rig) {
			reinstallBoth(r)
			r.b.staleClone = true
		}},
		{"a spare does not help a single reinstalled voter", 0, func(r *rig) {
			reinstallBoth(r)
			r.silence(r.b)
			r.add("d")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "reachable votes", r.reachableVotes())
		})
	}
}

// Both other voters are silent. The newcomer d is in contact, but has no seat.
func TestTextAboutMissingVotesNamesTheInstancesThatAwaitASeat(t *testing.T) {
	const (
		tooFew = "1 vote is heard, 2 votes are needed"
		force  = " (force helps)"
		awaits = "; only a master can give a vote to an instance that is new, renamed or restored, " +
			"or whose seat went to a spare (d)"
		enough = "2 votes are heard, 2 votes are needed, but this claim did not get them: " +
			"another was first, or a voter waits after its start"
	)

	for _, c := range []rigCase[string]{
		{"a newcomer is in contact", tooFew + awaits + force, unchanged},
		{"it is silent", tooFew + force, func(r *rig) { r.silence(r.d) }},
		{"it wants no vote", tooFew + force, func(r *rig) { r.d.Wish = 0 }},
		{"no list is agreed", tooFew + force, (*rig).dropAgreedVoters},
		{"enough voters are heard", enough, func(r *rig) { r.add("b") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.silence(r.b, r.c)
			r.d = r.add("d")
			c.vary(r)

			text, forceHelps := r.explainMissingVotes()
			if forceHelps {
				text += force
			}
			c.check(t, "missing votes text", text)
		})
	}
}

// The voter b names this claimer without an epoch, which means that it is still writing its vote to disk.
func TestClaimWaitsForVotersWhoseStoredVotesWillCompleteItsMajority(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a voter is storing its vote", true, unchanged},
		{"it has stored it", false, func(r *rig) { r.grant(r.b, 0) }},
		{"it is storing a vote for another", false, func(r *rig) { r.b.Promise.Instance = r.c.Instance }},
		{"it misses our packets", false, func(r *rig) { r.deafen(r.b) }},
		{"it has taken too long", false, func(r *rig) { r.claim.announcedAt -= maxDiskWait }},
		{"its vote will not suffice", false, func(r *rig) { r.voters = votersNamed(3, "abcde") }},
		{"it is the database", false, func(r *rig) {
			database := r.addDatabase()
			database.Promise = r.b.Promise
			r.voters.Seats[1] = database.seat()
		}},
		{"the claim is forced", false, func(r *rig) { r.claim.kind = claimForced }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.announceOwnClaim()
			r.b.Promise = heartbeat.Sighting{Instance: r.cfg.Self}
			c.vary(r)

			c.check(t, "awaits stored votes", r.awaitsStoredVotes())
		})
	}
}

// promiseTo gives this instance's vote to p for one more second.
func (r *rig) promiseTo(p *peer) {
	r.promise = promise{to: p.Instance, seq: 1, until: r.now + time.Second}
}

// askForVote lets b claim the next epoch.
func (r *rig) askForVote() {
	r.b.Kind = heartbeat.KindClaim
	r.b.State = heartbeat.StateClaiming
	r.b.Epoch = quorumRigEpoch + 1
	r.b.Asks = r.b.Epoch
}

// answerOnceStored returns the kind of this instance's answer to the packet of b, after its state has been stored.
func (r *rig) answerOnceStored() heartbeat.Kind {
	r.vote(r.b, &r.b.Packet)
	r.handleSaved(r.requestSave())
	return r.lastKindSent()
}

func TestOwnVoteIsFreeUnlessItIsPromisedToALivePeer(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it is promised to a peer", false, func(r *rig) { r.promiseTo(r.b) }},
		{"it is promised to this instance", true, (*rig).renewOwnPromise},
		{"the peer is proved dead", true, func(r *rig) {
			r.promiseTo(r.b)
			r.b.ObitHash = heartbeat.ObituaryHash(r.b.Instance, [32]byte{1})
			r.handleDeath(heartbeat.Obituary{Instance: r.b.Instance, Secret: [32]byte{1}}, 0)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "vote is free", r.voteIsFree())
		})
	}
}

// The peer b claims the next epoch, and the result is this voter's answer.
func TestClaimIsGrantedOnlyByAnUnboundVoterForAGreaterEpoch(t *testing.T) {
	const (
		grant    = heartbeat.KindGrant
		refusal  = heartbeat.KindRefusal
		noAnswer = 0
	)
	useEpoch := func(r *rig) { r.disk.Granted = r.b.Asks }
	bindToOther := func(r *rig) { r.promiseTo(r.c) }
	followOther := func(r *rig) { r.follow(r.c) }
	missOurPackets := func(r *rig) { r.deafen(r.b) }
	without := func(off rule.Set, arrange func(*rig)) func(*rig) {
		return func(r *rig) {
			r.cfg.Off = off
			arrange(r)
		}
	}

	for _, c := range []rigCase[heartbeat.Kind]{
		{"nothing is in the way", grant, unchanged},
		{"the vote is promised to another", refusal, bindToOther},
		{"the rule of one promise is off", grant, without(rule.Promise, bindToOther)},
		{"another master lives", refusal, followOther},
		{"the rule to object is off", grant, without(rule.Object, followOther)},

		{"the epoch went to another", refusal, useEpoch},
		{"the rule of greater epochs is off", grant, without(rule.Epoch, useEpoch)},
		{"even then a packet must ask for the vote", noAnswer, without(rule.Epoch, func(r *rig) { r.b.Asks = 0 })},
		{"the epoch went to this claimer", grant, func(r *rig) {
			useEpoch(r)
			r.disk.GrantedTo = r.b.Instance
		}},
		{"it went to an own claim that is not stored", grant, func(r *rig) {
			r.announceOwnClaim()
			r.claim.stored = false
			r.promise = promise{}
		}},
		{"it went to an own claim that is stored, but not sent yet", refusal, func(r *rig) {
			r.announceOwnClaim()
			r.promise = promise{}
		}},

		{"the claimer misses our packets", refusal, missOurPackets},
		{"the rule of confirmed peers is off", grant, without(rule.Confirmed, missOurPackets)},
		{"it misses them, but has the vote already", grant, func(r *rig) {
			missOurPackets(r)
			r.promiseTo(r.b)
		}},
		{"a voter in its embargo does not answer", noAnswer, (*rig).beginEmbargo},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.askForVote()
			c.vary(r)

			c.check(t, "answer once stored", r.answerOnceStored())
		})
	}
}

// The master b asks for this instance's vote. This instance has since voted for a claim with a greater epoch, which has
// failed.
func TestMasterGetsItsVoteRenewedForItsOwnEpoch(t *testing.T) {
	const noAnswer = 0

	for _, c := range []rigCase[heartbeat.Kind]{
		{"it asks for its epoch", heartbeat.KindGrant, unchanged},
		{"this instance follows another master", heartbeat.KindGrant, func(r *rig) { r.follow(r.c) }},
		{"it asks for a new epoch that is too low", noAnswer, func(r *rig) { r.b.Asks++ }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.follow(r.b)
			r.disk.Granted = quorumRigEpoch + 2
			c.vary(r)

			c.check(t, "answer once stored", r.answerOnceStored())
		})
	}
}

// This instance has decided to vote for b, and b repeats its claim.
func TestGrantIsSentAtOnceOnlyIfItIsStored(t *testing.T) {
	const noAnswer = 0

	store := func(r *rig) { r.disk.storedSeq = r.promise.saveSeq }

	for _, c := range []rigCase[heartbeat.Kind]{
		{"the vote is being stored", noAnswer, unchanged},
		{"it is stored", heartbeat.KindGrant, store},
		{"the rule is off", noAnswer, func(r *rig) {
			store(r)
			r.cfg.Off = rule.AckAtOnce
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.askForVote()
			r.vote(r.b, &r.b.Packet)
			c.vary(r)

			r.vote(r.b, &r.b.Packet)
			c.check(t, "answer to repetition", r.lastKindSent())
		})
	}
}

// A vote for b is sent once it is on disk. Saves are numbered, and number 2 completes.
func TestSaveSendsOnlyTheVoteThatWasWaitingForIt(t *testing.T) {
	const noPacket = 0

	for _, c := range []rigCase[heartbeat.Kind]{
		{"the vote waits for this save", heartbeat.KindGrant, unchanged},
		{"it waits for a later one", noPacket, func(r *rig) { r.promise.saveSeq = 3 }},
		{"it was sent before", noPacket, func(r *rig) { r.promise.saveSeq = 0 }},
		{"its receiver is forgotten", noPacket, func(r *rig) { r.peers = nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.promiseTo(r.b)
			r.promise.saveSeq = 2
			c.vary(r)

			r.handleSaved(2)
			c.check(t, "sent packet", r.lastKindSent())
		})
	}
}

// This instance has voted for b. The result lists the parts of that vote which its packets carry. The holder alone is
// no vote, and only asks the claimer to wait.
func TestPacketsNameTheHolderOfAVoteThatIsValidOrBeingStored(t *testing.T) {
	beStoring := func(r *rig) { r.promise.saveSeq = r.requestSave() }
	const whole = "holder, epoch, sequence number"

	for _, c := range []rigCase[string]{
		{"the vote is stored", whole, unchanged},
		{"it has expired", "epoch", func(r *rig) { r.promise.until = r.now }},
		{"it is being stored", "holder", beStoring},
		{"it has expired while it is being stored", "", func(r *rig) {
			beStoring(r)
			r.promise.until = r.now
		}},
		{"it cannot be stored", "", func(r *rig) {
			beStoring(r)
			r.disk.saveFailed = true
		}},
		{"the vote for this instance is named until it is released", whole, func(r *rig) {
			r.renewOwnPromise()
			r.promise.until = r.now
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.promiseTo(r.b)
			c.vary(r)

			v := r.voteOrPendingVote()

			var facts factList
			facts.add("holder", v.Instance == r.promise.to)
			facts.add("epoch", v.Epoch > 0)
			facts.add("sequence number", v.Seq > 0)
			c.check(t, "published", facts.String())
		})
	}
}

// The master has resigned in favour of b. That peer is claiming, but asks for no votes until its claim is on disk.
func TestSlaveBacksOffWhileTheNamedSuccessorStoresItsFirstClaim(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the successor is storing", true, unchanged},
		{"another peer was named", false, func(r *rig) { r.resignation.Heir = heartbeat.InstanceID{'d'} }},
		{"an earlier master has named it", false, func(r *rig) { r.resignation.Epoch-- }},
		{"it does not claim", false, func(r *rig) { r.b.State = heartbeat.StateSlave }},
		{"it asks for votes already", false, (*rig).askForVote},
		{"it reports a faulty disk", false, func(r *rig) { r.b.Reasons = announce.ReasonDisk }},
		{"its first claim has failed", false, func(r *rig) { r.b.claimAttempts = 2 }},
		{"it has taken too long", false, func(r *rig) { r.now += maxDiskWait }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Heir }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.resignFor(r.b.Instance)
			r.b.State = heartbeat.StateClaiming
			r.b.claimAttempts = 1
			c.vary(r)

			r.backOffForSuccessor(r.b)
			c.check(t, "backs off", r.now < r.b.backoffUntil)
		})
	}
}
