package election

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// promiseTo gives this instance's vote to p for one more second.
func (s *voterScene) promiseTo(p *peer) {
	s.promise = promise{to: p.Instance, seq: 1, until: s.now + time.Second}
}

// askForVote lets b claim the next epoch.
func (s *voterScene) askForVote() {
	s.b.Kind = heartbeat.KindClaim
	s.b.State = heartbeat.StateClaiming
	s.b.Epoch = voterSceneEpoch + 1
	s.b.Asks = s.b.Epoch
}

// answerOnceStored returns the kind of this instance's answer to the packet of b, after its state has been stored.
func (s *voterScene) answerOnceStored() heartbeat.Kind {
	s.vote(s.b, &s.b.Packet)
	s.handleSaved(s.requestSave())
	return s.lastKindSent()
}

func TestOwnVoteIsFreeUnlessItIsPromisedToALivePeer(t *testing.T) {
	checkVoterCases(t, nil, (*voterScene).voteIsFree, []voterCase[bool]{
		{"it is promised to a peer", false, func(s *voterScene) { s.promiseTo(s.b) }},
		{"it is promised to this instance", true, (*voterScene).renewOwnPromise},
		{"the peer is proved dead", true, func(s *voterScene) {
			s.promiseTo(s.b)
			s.b.ObitHash = heartbeat.ObituaryHash(s.b.Instance, [32]byte{1})
			s.handleDeath(heartbeat.Obituary{Instance: s.b.Instance, Secret: [32]byte{1}}, 0)
		}},
	})
}

func TestClaimIsGrantedOnlyByAnUnboundVoterForAGreaterEpoch(t *testing.T) {
	const (
		grant   = heartbeat.KindGrant
		refusal = heartbeat.KindRefusal
	)
	useEpoch := func(s *voterScene) { s.disk.Granted = s.b.Asks }
	bindToOther := func(s *voterScene) { s.promiseTo(s.c) }
	followOther := func(s *voterScene) { s.follow(s.c) }
	missOurPackets := func(s *voterScene) { s.deafen(s.b) }
	without := func(rule Rules, arrange func(*voterScene)) func(*voterScene) {
		return func(s *voterScene) {
			s.cfg.Off = rule
			arrange(s)
		}
	}

	checkVoterCases(t, (*voterScene).askForVote, (*voterScene).answerOnceStored, []voterCase[heartbeat.Kind]{
		{"nothing is in the way", grant, nil},
		{"the vote is promised to another", refusal, bindToOther},
		{"the rule of one promise is off", grant, without(RulePromise, bindToOther)},
		{"another master lives", refusal, followOther},
		{"the rule to object is off", grant, without(RuleObject, followOther)},

		{"the epoch went to another", refusal, useEpoch},
		{"the rule of greater epochs is off", grant, without(RuleEpoch, useEpoch)},
		{"even then a packet must ask for the vote", 0, without(RuleEpoch, func(s *voterScene) { s.b.Asks = 0 })},
		{"the epoch went to this claimer", grant, func(s *voterScene) {
			useEpoch(s)
			s.disk.GrantedTo = s.b.Instance
		}},
		{"it went to an own claim that is not stored", grant, func(s *voterScene) {
			s.announceOwnClaim()
			s.claim.stored = false
			s.promise = promise{}
		}},
		{"it went to an own claim that is stored, but not sent yet", refusal, func(s *voterScene) {
			s.announceOwnClaim()
			s.promise = promise{}
		}},

		{"the claimer misses our packets", refusal, missOurPackets},
		{"the rule of confirmed peers is off", grant, without(RuleConfirmed, missOurPackets)},
		{"it misses them, but has the vote already", grant, func(s *voterScene) {
			missOurPackets(s)
			s.promiseTo(s.b)
		}},
		{"a voter in its embargo does not answer", 0, (*voterScene).beginEmbargo},
	})
}

func TestMasterGetsItsVoteRenewedForItsOwnEpoch(t *testing.T) {
	// This instance has since voted for a claim with a greater epoch, which has failed.
	given := func(s *voterScene) {
		s.follow(s.b)
		s.disk.Granted = voterSceneEpoch + 2
	}

	checkVoterCases(t, given, (*voterScene).answerOnceStored, []voterCase[heartbeat.Kind]{
		{"it asks for its epoch", heartbeat.KindGrant, nil},
		{"this instance follows another master", heartbeat.KindGrant, func(s *voterScene) { s.follow(s.c) }},
		{"it asks for a new epoch that is too low", 0, func(s *voterScene) { s.b.Asks++ }},
	})
}

func TestGrantIsSentAtOnceOnlyIfItIsStored(t *testing.T) {
	given := func(s *voterScene) {
		s.askForVote()
		s.vote(s.b, &s.b.Packet)
	}
	store := func(s *voterScene) { s.disk.storedSeq = s.promise.saveSeq }
	answerToRepetition := func(s *voterScene) heartbeat.Kind {
		s.vote(s.b, &s.b.Packet)
		return s.lastKindSent()
	}

	checkVoterCases(t, given, answerToRepetition, []voterCase[heartbeat.Kind]{
		{"the vote is being stored", 0, nil},
		{"it is stored", heartbeat.KindGrant, store},
		{"the rule is off", 0, func(s *voterScene) {
			store(s)
			s.cfg.Off = RuleAckAtOnce
		}},
	})
}

func TestSaveSendsOnlyTheVoteThatWasWaitingForIt(t *testing.T) {
	given := func(s *voterScene) {
		s.promiseTo(s.b)
		s.promise.saveSeq = 2
	}
	sent := func(s *voterScene) heartbeat.Kind {
		s.handleSaved(2)
		return s.lastKindSent()
	}

	checkVoterCases(t, given, sent, []voterCase[heartbeat.Kind]{
		{"the vote waits for this save", heartbeat.KindGrant, nil},
		{"it waits for a later one", 0, func(s *voterScene) { s.promise.saveSeq = 3 }},
		{"it was sent before", 0, func(s *voterScene) { s.promise.saveSeq = 0 }},
		{"its receiver is forgotten", 0, func(s *voterScene) { s.peers = nil }},
	})
}

func TestPacketsNameTheHolderOfAVoteThatIsValidOrBeingStored(t *testing.T) {
	given := func(s *voterScene) { s.promiseTo(s.b) }
	beStoring := func(s *voterScene) { s.promise.saveSeq = s.requestSave() }
	published := func(s *voterScene) string {
		v := s.voteOrPendingVote()

		var facts voterFacts
		facts.add("holder", v.Instance == s.promise.to)
		facts.add("epoch", v.Epoch > 0)
		facts.add("sequence number", v.Seq > 0)
		return facts.String()
	}
	const whole = "holder, epoch, sequence number"

	checkVoterCases(t, given, published, []voterCase[string]{
		{"the vote is stored", whole, nil},
		{"it has expired", "epoch", func(s *voterScene) { s.promise.until = s.now }},
		{"it is being stored", "holder", beStoring},
		{"it has expired while it is being stored", "", func(s *voterScene) {
			beStoring(s)
			s.promise.until = s.now
		}},
		{"it cannot be stored", "", func(s *voterScene) {
			beStoring(s)
			s.disk.saveFailed = true
		}},
		{"the vote for this instance is named until it is released", whole, func(s *voterScene) {
			s.renewOwnPromise()
			s.promise.until = s.now
		}},
	})
}

func TestSlaveBacksOffWhileTheNamedSuccessorStoresItsFirstClaim(t *testing.T) {
	given := func(s *voterScene) {
		s.resignFor(s.b.Instance)
		s.b.State = heartbeat.StateClaiming
		s.b.claimAttempts = 1
	}
	backsOff := func(s *voterScene) bool {
		s.backOffForSuccessor(s.b)
		return s.now < s.b.backoffUntil
	}

	checkVoterCases(t, given, backsOff, []voterCase[bool]{
		{"the successor is storing", true, nil},
		{"another peer was named", false, func(s *voterScene) { s.resignation.Heir = heartbeat.InstanceID{'d'} }},
		{"an earlier master has named it", false, func(s *voterScene) { s.resignation.Epoch-- }},
		{"it does not claim", false, func(s *voterScene) { s.b.State = heartbeat.StateSlave }},
		{"it asks for votes already", false, (*voterScene).askForVote},
		{"it reports a faulty disk", false, func(s *voterScene) { s.b.Reasons = heartbeat.ReasonDisk }},
		{"its first claim has failed", false, func(s *voterScene) { s.b.claimAttempts = 2 }},
		{"it has taken too long", false, func(s *voterScene) { s.now += maxDiskWait }},
		{"the rule is off", false, func(s *voterScene) { s.cfg.Off = RuleHeir }},
	})
}
