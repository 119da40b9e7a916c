package election

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// A voter that shuts down waits a limited time for a spare to take its seat, which is its place among the voters. If
// that voter is the master, only the next master can make the change. So the master extends its wait when it resigns.
func TestResignedMasterLeavesItsSuccessorTimeToReplaceItAsAVoter(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it offers its seat", true, func(r *rig) { r.offersSeat = true }},
		{"it stays a voter", false, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.leadWithAllVotes()
			c.vary(r)

			r.resign(r.b.Instance)
			c.check(t, "offers its seat", r.seatOfferUntil > r.now)
		})
	}
}

// In each case, this instance receives a packet from the peer c, which may contain a resignation. If the instance
// concludes that the cluster has no master any more, it emits an event of the type "master".
func TestOnlyTheResignationOfTheFollowedMasterLeavesTheClusterWithoutOne(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the master has resigned", "master", func(r *rig) {
			r.follow(r.b)
			r.c.Resigned = heartbeat.Resignation{Instance: r.b.Instance, Epoch: 5}
		}},
		{"another peer has resigned", "", func(r *rig) {
			r.follow(r.b)
			r.c.Resigned = heartbeat.Resignation{Instance: r.c.Instance, Epoch: 5}
		}},
		{"a master receives a packet without a resignation", "", (*rig).leadWithAllVotes},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			c.vary(r)
			r.clearOutput()

			r.handleResignation(&r.c.Resigned, CauseSwitchover)
			c.check(t, "events", r.eventTypes())
		})
	}
}

// This instance has voted for b, and learns that b has resigned.
func TestResignationOfAForgottenPeerDoesNotFreeTheVoteForIt(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peer is known", true, unchanged},
		{"the peer was forgotten", false, func(r *rig) { r.peers = []*peer{r.c} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.promise = promise{to: r.b.Instance, until: r.now + rigPeerTimeout}
			c.vary(r)

			r.handleResignation(&heartbeat.Resignation{Instance: r.b.Instance, Epoch: 5}, CauseSwitchover)
			c.check(t, "vote is free", r.voteIsFree())
		})
	}
}

func TestResignationCountsOnlyForTheTermThatItEnded(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"there has been no master since", true, unchanged},
		{"that master is followed again", false, func(r *rig) { r.follow(r.b) }},
		{"a later term of that master has ended", false, func(r *rig) { r.followed.Epoch = r.lastTerm + 1 }},
		{"the term of another master has ended", false, func(r *rig) { r.followed.Instance = r.c.Instance }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seeResignationFor(r.c.Instance, rigRecord(10))
			c.vary(r)

			c.check(t, "master resigned", r.masterResigned())
		})
	}
}

// The master has resigned, and named this instance as its successor. So this instance may claim mastership at once,
// while any other slave would have to wait first.
func TestNamedSuccessorHasPriorityForOnePromptClaim(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it has just been named", true, unchanged},
		{"another peer was named", false, func(r *rig) { r.seeResignationFor(r.c.Instance, rigRecord(10)) }},
		{"a later term has ended since", false, func(r *rig) { r.followed.Epoch = r.lastTerm + 1 }},
		{"its first claim has failed", false, func(r *rig) { r.failedClaims = 1 }},
		{"it is too late", false, func(r *rig) { r.now += rigBackoff + 1 }},
		{"it was drained since", false, (*rig).drain},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Heir }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := logRig(t)
			r.seeResignationFor(r.cfg.Self, rigRecord(10))
			c.vary(r)

			c.check(t, "claim as successor", r.claimAsSuccessor())
		})
	}
}
