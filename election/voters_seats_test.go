package election

import (
	"math"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// A silent or stopping voter stays listed unless a spare replaces it. "2 of abc" is a quorum of 2 of the voters a, b
// and c.
func TestSeatsThatNobodyWantsStayWithTheirVoters(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"a voter is silent", "2 of abc", func(r *rig) { r.silence(r.c) }},
		{"a spare replaces the silent voter, and not the stopping one", "2 of acd", func(r *rig) {
			r.silence(r.b)
			r.c.Wish = 0
			r.add("d")
		}},
		{"a peer was removed", "2 of ab", func(r *rig) { r.remove(r.c) }},
		{"this instance was removed", "2 of bc", func(r *rig) { r.remove(r.self()) }},
		{"the quorum needs one of two removed voters", "2 of ab", func(r *rig) {
			r.remove(r.b)
			r.remove(r.c)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "wanted voters", votersInWords(r.wantedVoters()))
		})
	}
}

// A list has room for MaxSeats voters. If enough instances run for the configured quorum, but do not fit, the quorum
// becomes the majority of a full list.
func TestQuorumIsLoweredOnlyIfAFullListCannotReachIt(t *testing.T) {
	withInstancesAndQuorum := func(instances int, quorum uint8) func(*rig) {
		return func(r *rig) {
			for name := 'd'; 1+len(r.peers) < instances; name++ {
				r.add(string(name))
			}

			r.cfg.Quorum = quorum
			for _, p := range r.peers {
				p.Quorum = quorum
			}
		}
	}

	for _, c := range []rigCase[uint8]{
		{"only the size of the list is in the way", 8, withInstancesAndQuorum(announce.MaxSeats+1, 16)},
		{"all instances together cannot reach it", 16, withInstancesAndQuorum(announce.MaxSeats, 16)},
		{"the full list reaches it", 9, withInstancesAndQuorum(announce.MaxSeats+1, 9)},
		{"the list has room, but a peer has too many votes", 2, func(r *rig) {
			r.b.Wish = 3
			r.c.left = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropAgreedVoters()
			c.vary(r)

			c.check(t, "quorum", r.wantedVoters().Quorum)
		})
	}
}

func (r *rig) considersSpare() bool { return r.isVoterCandidate(r.d) }

// The voter c is silent, and r.d is a spare. A slave only predicts the master's choice, so it needs no acknowledgement
// from the spare.
func TestSlaveExpectsAnyHeardPeerThatMayVoteToGetASeat(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer is in contact", true, unchanged},
		{"it misses our packets", true, func(r *rig) { r.deafen(r.d) }},
		{"it is silent", false, func(r *rig) { r.silence(r.d) }},
		{"it has this instance's id", false, func(r *rig) { r.d.Node = r.cfg.Node }},
		{"it is at fault", false, func(r *rig) { r.d.State = heartbeat.StateFault }},
		{"it was removed", false, func(r *rig) { r.remove(r.d) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.offerSpare()
			c.vary(r)

			c.check(t, "considers spare", r.considersSpare())
		})
	}
}

// The result says whether the peer r.d is considered when this instance chooses the voters.
func TestWithoutAnAgreedListOnlyAMasterDropsASilentPeer(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a slave with a silent peer", true, func(r *rig) { r.silence(r.d) }},
		{"a slave with a peer that has left", false, func(r *rig) { r.d.left = true }},
		{"a master with a peer in contact", true, func(r *rig) { r.lead(r.b) }},
		{"a master with a silent peer", false, func(r *rig) {
			r.lead(r.b)
			r.silence(r.d)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropAgreedVoters()
			r.d = r.add("d")
			c.vary(r)

			c.check(t, "considers spare", r.considersSpare())
		})
	}
}

// Adding the spare r.d raises the quorum for a moment, so it must already send this master fresh votes.
func TestMasterAdmitsASpareThatRenewsItsLeaseAndHasStoredTheList(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it renews the lease, and has stored the list", true, unchanged},
		{"it misses our packets", false, func(r *rig) { r.deafen(r.d) }},
		{"it has an older list", false, func(r *rig) { r.d.Voters.N-- }},
		{"its vote is old", false, func(r *rig) { r.grant(r.d, voteWithLittleLeaseLeft) }},
		{"its vote is from before this term", false, func(r *rig) { r.d.votedOnSeq = r.term.firstSeq - 1 }},
		{"its vote answers a packet that failed", false, func(r *rig) { r.handleSendFailed(r.d.votedOnSeq) }},
		{"a listed voter keeps its seat without a vote", true, func(r *rig) {
			r.d = r.b
			r.b.votedOnSeq = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.leadWithSpare()
			c.vary(r)

			c.check(t, "considers spare", r.considersSpare())
		})
	}
}

// This instance is not on the list of voters. It still sends its master a vote, which is needed as soon as it gets a
// seat.
func TestSpareOfAnAgreedListVotesOnlyForAMaster(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"a master asks", true, unchanged},
		{"a claimer asks", false, func(r *rig) { r.b.State = heartbeat.StateClaiming }},
		{"no list is agreed", false, (*rig).dropAgreedVoters},
		{"this instance is configured without votes", false, func(r *rig) { r.cfg.Votes = 0 }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Agreed }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.storeEverywhere(votersNamed(2, "bcd"))
			r.follow(r.b)
			c.vary(r)

			c.check(t, "votes", r.votesAsSpare(&r.b.Packet))
		})
	}
}

// The voters a and b are configured with the quorum 2, and c with 3. The agreed quorum changes only if more than half
// of the votes have another setting. join adds one peer for each letter.
func TestQuorumFollowsTheSettingOfMostPresentAndFormerVoters(t *testing.T) {
	join := func(r *rig, names string, quorum uint8, seniority announce.Seniority) {
		for _, name := range names {
			p := r.add(string(name))
			p.Quorum = quorum
			p.Seniority = seniority
		}
	}
	newcomer := announce.Seniority{Sent: true}
	formerVoter := announce.Seniority{Sent: true, Served: true}
	haveNoMajority := func(r *rig) {
		r.cfg.Quorum = 4
		join(r, "d", 3, formerVoter)
	}

	for _, c := range []rigCase[uint8]{
		{"a minority has another setting", 2, unchanged},
		{"a majority has it, with a voter that was just admitted", 3, func(r *rig) {
			r.b.Quorum = 3
			r.b.Seniority = newcomer
		}},
		{"former voters count", 3, func(r *rig) { join(r, "de", 3, formerVoter) }},
		{"early releases count", 3, func(r *rig) { join(r, "de", 3, announce.Seniority{}) }},
		{"newcomers do not", 2, func(r *rig) { join(r, "de", 3, newcomer) }},
		{"no setting has a majority", 2, haveNoMajority},
		{"under a forced master the most votes win", 3, func(r *rig) {
			haveNoMajority(r)
			r.leadByForce()
		}},
		{"without an agreed list a minority loses too", 2, (*rig).dropAgreedVoters},
		{"without one the most votes win, and newcomers count", 3, func(r *rig) {
			r.dropAgreedVoters()
			join(r, "de", 3, newcomer)
			join(r, "f", 4, newcomer)
		}},
		{"without any votes the own setting stays", 2, func(r *rig) {
			r.dropAgreedVoters()
			r.cfg.Votes = 0
			r.peers = nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.c.Quorum = 3
			c.vary(r)

			c.check(t, "quorum", r.wantedQuorum(r.allInstances()))
		})
	}
}

// Seats go to the instances that became voters earliest. The result is the sort key of the peer r.d, which is b unless
// the case chooses another. b has been a voter since the epoch 1.
func TestSeniorityIsTheListThatFirstIncludedAVoter(t *testing.T) {
	const (
		first = 0
		since = 1
		last  = math.MaxUint64
	)

	for _, c := range []rigCase[uint64]{
		{"a voter", since, unchanged},
		{"a voter that votes for this master", since, func(r *rig) { r.lead(r.b) }},
		{"a newcomer", last, func(r *rig) { r.d = r.add("d") }},
		{"a voter that was declared gone", last, func(r *rig) { r.declareGone(r.b) }},
		{"a voter that was admitted again after that", quorumRigEpoch + 1, func(r *rig) {
			r.declareGone(r.b)
			r.b.Seniority.Since.Epoch = quorumRigEpoch + 1
		}},
		{"another voter was declared gone", since, func(r *rig) { r.declareGone(r.c) }},
		{"a listed early release", first, func(r *rig) { r.b.Seniority = announce.Seniority{} }},
		{"an unlisted database", last, func(r *rig) { r.d = r.addDatabase() }},
		{"one that votes for this master", first, func(r *rig) {
			r.d = r.addDatabase()
			r.lead(r.d)
		}},
		{"no list is agreed", first, (*rig).dropAgreedVoters},
		{"the rule is off", first, func(r *rig) { r.cfg.Off = rule.Senior }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.b
			c.vary(r)

			c.check(t, "epoch of the seniority", r.seniority(r.d).Epoch)
		})
	}
}

// The spares d and e compete for the seat of c. By name, d goes first.
func TestLastSeatGoesToANewMachineThatIsReady(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"both are alike", "2 of abd", unchanged},
		{"the first is in its embargo", "2 of abe", func(r *rig) { r.d.Flags |= heartbeat.FlagEmbargo }},
		{"it has been a voter", "2 of abe", func(r *rig) { r.d.Seniority.Served = true }},
		{"that does not count without an agreed list", "2 of abd", func(r *rig) {
			r.dropAgreedVoters()
			r.b.Seniority.Served = false
			r.d.Seniority.Served = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.offerSpare()
			r.c.left = true
			r.add("e")
			c.vary(r)

			c.check(t, "wanted voters", votersInWords(r.wantedVoters()))
		})
	}
}

func TestInstanceAtFaultHasNoPriorityForASeat(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has the first name", true, unchanged},
		{"it is at fault", false, func(r *rig) { r.b.State = heartbeat.StateFault }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "b goes before c", compareVoterPriority(r.b, r.c) < 0)
		})
	}
}

// This instance has been a voter since the epoch 1, which gives it priority for a seat. The result 0 means none.
func TestOwnSeniorityLastsUntilTheInstanceHasNoVotesOrIsDeclaredGone(t *testing.T) {
	loseSeat := func(r *rig) { r.storeEverywhere(votersNamed(2, "bcd")) }

	for _, c := range []rigCase[uint64]{
		{"it has just become a voter", quorumRigEpoch, func(r *rig) { r.disk.Since = announce.Version{} }},
		{"it has been one for long", 1, unchanged},
		{"it has lost its seat", 1, loseSeat},
		{"it is configured without votes", 0, func(r *rig) { r.cfg.Votes = 0 }},
		{"it was declared gone, but is still listed", 1, func(r *rig) { r.declareGone(r.self()) }},
		{"it was declared gone, and has lost its seat", 0, func(r *rig) {
			r.declareGone(r.self())
			loseSeat(r)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			r.updateSeniority()
			c.check(t, "epoch of the seniority", r.disk.Since.Epoch)
		})
	}
}

// The master's next list lacks this voter. If it was running and in contact, it was only standing in for one that has
// returned, so it loses its priority for a seat (its seniority).
func TestSubstituteThatLosesItsSeatWhileItRunsLosesItsSeniority(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it was running and in contact", false, unchanged},
		{"it stays on the list", true, func(r *rig) { r.b.Voters.Seats[2] = r.self().seat() }},
		{"it had no seat before", true, func(r *rig) { r.voters = votersNamed(2, "bc") }},
		{"it has missed a step", true, func(r *rig) { r.b.Voters.N++ }},
		{"it has missed a term", true, func(r *rig) { r.b.Voters.Epoch++ }},
		{"the master misses its packets", true, func(r *rig) { r.deafen(r.b) }},
		{"it has just started", true, (*rig).beginEmbargo},
		{"it was frozen", true, func(r *rig) { r.reportStallUntil = r.now + time.Second }},
		{"it has offered its seat", true, (*rig).offerSeat},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.follow(r.b)
			r.b.Voters = votersNamed(2, "bcd")
			r.b.Voters.N++
			c.vary(r)

			before := r.disk.Since
			r.learnVoters(r.b)
			c.check(t, "keeps seniority", r.disk.Since == before)
		})
	}
}

// A vote does not count just after a start (the embargo), or before the instance has stored a list that admits it.
func TestSlaveIsJoiningUntilItsVoteCounts(t *testing.T) {
	beAdmitted := func(r *rig) {
		r.follow(r.b)
		r.disk.Since = r.voters.Version()
		r.votersSaveSeq = r.requestSave()
	}

	for _, c := range []rigCase[bool]{
		{"it has just started", true, (*rig).beginEmbargo},
		{"it has just started without votes", false, func(r *rig) {
			r.beginEmbargo()
			r.cfg.Votes = 0
		}},
		{"it has just started, and is master", false, func(r *rig) {
			r.beginEmbargo()
			r.leadByForce()
		}},
		{"a free seat awaits it", true, func(r *rig) { r.storeEverywhere(votersNamed(2, "bc")) }},
		{"no list is agreed", false, func(r *rig) {
			r.storeEverywhere(votersNamed(2, "bc"))
			r.dropAgreedVoters()
		}},
		{"it is storing the list that admits it", true, beAdmitted},
		{"it has stored that list", false, func(r *rig) {
			beAdmitted(r)
			r.disk.storedSeq = r.votersSaveSeq
		}},
		{"it is storing a later list", false, func(r *rig) {
			beAdmitted(r)
			r.voters.N++
		}},
		{"the master that admitted it is gone", false, func(r *rig) {
			beAdmitted(r)
			r.followed.termEnded = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			c.check(t, "is joining", r.View(r.now).Joining)
		})
	}
}

// A stopping voter offers its seat to a spare for a limited time. The result is how much of that is left.
func TestOnlyAnAgreedVoterOffersItsSeatAndOnlyOnce(t *testing.T) {
	for _, c := range []rigCase[time.Duration]{
		{"a voter", maxStopWait, unchanged},
		{"a second stop does not prolong the offer", maxStopWait - time.Second, func(r *rig) {
			r.offerSeat()
			r.now += time.Second
		}},
		{"a spare", 0, func(r *rig) { r.storeEverywhere(votersNamed(2, "bcd")) }},
		{"no list is agreed", 0, (*rig).dropAgreedVoters},
		{"the rule to agree is off", 0, func(r *rig) { r.cfg.Off = rule.Agreed }},
		{"the rule to pass the seat on is off", 0, func(r *rig) { r.cfg.Off = rule.PassOn }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			c.vary(r)

			r.offerSeat()
			c.check(t, "offer left", max(0, r.seatOfferUntil-r.now))
		})
	}
}

// beginMaintenance keeps the slaves from taking over for a minute.
func (r *rig) beginMaintenance() { r.maintenance.until = r.now + time.Minute }

// This voter is being stopped, and offers its seat to the spare r.d. Only a master can make that change, which is
// complete once a majority has stored it.
func TestStoppingVoterStaysWhileASpareCanReplaceIt(t *testing.T) {
	beReplaced := func(r *rig) { r.storeEverywhere(votersNamed(2, "bcd")) }

	for _, c := range []rigCase[bool]{
		{"a master can be elected", true, unchanged},
		{"none can be elected", false, (*rig).beginMaintenance},
		{"none can be elected, but there is one", true, func(r *rig) {
			r.beginMaintenance()
			r.follow(r.b)
		}},
		{"the spare has left", false, func(r *rig) { r.d.left = true }},
		{"the offer has expired", false, func(r *rig) { r.seatOfferUntil = r.now }},
		{"all have stored a list without it", false, beReplaced},
		{"too few have stored that list", true, func(r *rig) {
			beReplaced(r)
			r.c.Voters.N--
			r.d.Voters.N--
		}},
		{"it has not stored that list itself", true, func(r *rig) {
			beReplaced(r)
			r.votersSaveSeq = r.requestSave()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.d = r.add("d")
			r.offerSeat()
			c.vary(r)

			c.check(t, "must stay for voter change", r.mustStayForVoterChange())
		})
	}
}

// Only b may become master.
func TestMasterCanBeElectedIfAHeardPeerMayClaimAndGetTheVotes(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the candidate is heard", true, unchanged},
		{"it is silent", false, func(r *rig) { r.silence(r.b) }},
		{"too few votes are reachable", false, func(r *rig) { r.deafen(r.b, r.c) }},
		{"a maintenance is under way", false, (*rig).beginMaintenance},
		{"the master has named a successor in it", true, func(r *rig) {
			r.beginMaintenance()
			r.resignFor(r.b.Instance)
		}},
		{"it has named none", false, func(r *rig) {
			r.beginMaintenance()
			r.resignFor(heartbeat.InstanceID{})
		}},
		{"only an earlier master has named one", false, func(r *rig) {
			r.beginMaintenance()
			r.resignFor(r.b.Instance)
			r.resignation.Epoch--
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.c.Flags |= heartbeat.FlagDrained
			c.vary(r)

			c.check(t, "master can be elected", r.masterCanBeElected())
		})
	}
}
