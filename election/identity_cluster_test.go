package election

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// This instance may join a cluster, but not found one. Its view says that it waits, until it has a sign of a cluster.
func TestJoinerAwaitsMembersUntilItKnowsThatTheClusterExists(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"it knows nothing", true, unchanged},
		{"it has an agreed list", false, func(r *rig) { r.storeEverywhere(votersNamed(2, "abc")) }},
		{"it knows of a term", false, func(r *rig) { r.disk.Reigned = 1 }},
		{"it follows a master", false, func(r *rig) { r.follow(r.b) }},
		{"it is still listening", false, func(r *rig) { r.state = heartbeat.StateListening }},
		{"the rule is off", false, func(r *rig) { r.cfg.Off = rule.Founding }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.makeClusterNew()
			r.cfg.Founding = FoundNever
			c.vary(r)

			c.check(t, "awaits members", r.View(r.now).Awaits)
		})
	}
}

// This instance may found a cluster only in contact with each configured host, and with all three votes. One configured
// host name stands for both b and c.
func TestFoundingNeedsContactWithAllHostsAndAllVotes(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"all are in contact", true, unchanged},
		{"a voter misses our packets", false, func(r *rig) { r.deafen(r.c) }},
		{"a further host misses them", false, func(r *rig) {
			r.d = r.add("d")
			r.deafen(r.d)
			r.founders.Others = append(r.founders.Others, []netip.Addr{r.d.addr.Addr()})
		}},
		{"a configured database has the third vote", true, func(r *rig) {
			r.cfg.Store = true
			r.silence(r.c)
		}},
		{"a database that answers does not count twice", false, func(r *rig) {
			r.cfg.Store = true
			r.voters.Seats[2] = r.addDatabase().seat()
			r.founders.Others = nil
			r.silence(r.b)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.makeClusterNew()
			r.cfg.Founding = FoundWithAll
			r.founders = &Founders{Others: [][]netip.Addr{{r.b.addr.Addr(), r.c.addr.Addr()}}}
			c.vary(r)

			c.check(t, "hears all founders", r.hearsAllFounders())
		})
	}
}

// This instance has joined a new cluster. It delays its first claim for a lease if a peer is as suitable, because that
// may be the machine on which `interlok-ha init` was run.
func TestMachineOfInitHasAHeadStartInTheFirstElection(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the peers are as suitable", true, unchanged},
		{"there has been a master", false, func(r *rig) { r.disk.Reigned = 1 }},
		{"this instance has the better position", false, func(r *rig) { r.cfg.Position = 1 }},
		{"no peer may become master", false, func(r *rig) {
			r.b.Flags |= heartbeat.FlagDrained
			r.c.Flags |= heartbeat.FlagDrained
		}},
		{"it has waited for a lease", false, func(r *rig) {
			r.waitsForMachineOfInit()
			r.now += r.timers.Down
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.makeClusterNew()
			r.cfg.Founding = FoundWithAll
			c.vary(r)

			c.check(t, "waits for machine of init", r.waitsForMachineOfInit())
		})
	}
}

// In a new cluster, this instance waits after a failed claim. A packet shows that b, which could not vote just after
// its start (the embargo), now can. That ends the wait.
func TestEndOfAPeersEmbargoEndsTheBackOffInTheFirstElection(t *testing.T) {
	for _, c := range []rigCase[bool]{
		{"the embargo ends", false, unchanged},
		{"it goes on", true, func(r *rig) { r.incoming.Flags |= heartbeat.FlagEmbargo }},
		{"it has ended earlier", true, func(r *rig) { r.b.Flags &^= heartbeat.FlagEmbargo }},
		{"there has been a master", true, func(r *rig) { r.disk.Reigned = 1 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.makeClusterNew()
			r.backoffUntil = r.now + time.Second
			r.incoming = r.b.Packet
			r.incoming.Seq++
			r.b.Flags |= heartbeat.FlagEmbargo
			c.vary(r)

			r.receive(&r.incoming, r.b.addr)
			c.check(t, "backs off", r.now < r.backoffUntil)
		})
	}
}

// meetStranger prepares a packet of the slave x, whose cluster was founded separately and has agreed on its voters.
func (r *rig) meetStranger() {
	r.incoming, r.incomingFrom = r.firstPacketOf("x")
	r.incoming.Voters = votersNamed(2, "xyz")
	r.incoming.Voters.Epoch = 9
	r.incoming.Voters.N = 8 << 16
}

// effectsOfClusterCheck describes how this instance treats the packet when it checks the sender's cluster.
func (r *rig) effectsOfClusterCheck() string {
	voters := r.voters
	maxEpoch := r.disk.MaxEpoch

	var facts factList
	facts.add("dropped", r.dropIfFromOtherCluster(&r.incoming, r.incomingFrom))
	facts.add("recorded", slices.ContainsFunc(r.strangers, func(x Stranger) bool { return x.Addr == r.incomingFrom }))
	facts.add("epochs learned", r.disk.MaxEpoch > maxEpoch)
	facts.add("list taken", r.voters != voters)
	facts.add("gives way", r.isRejectedByVoters())
	return facts.String()
}

// A packet arrives from a cluster that was founded separately. It is dropped, and its sender is recorded as a stranger.
// An empty result means that the packet is accepted.
func TestPacketsOfAClusterWithUnrelatedVotersAreDropped(t *testing.T) {
	for _, c := range []rigCase[string]{
		{"the lists are unrelated", "dropped, recorded", unchanged},
		{"they have one cluster number", "", func(r *rig) { r.incoming.Voters.N = r.voters.N + 1 }},
		{"they have a voter in common", "", func(r *rig) { r.incoming.Voters.Seats[2] = r.c.seat() }},
		{"the sender is one of our voters", "", func(r *rig) { r.incoming.Node = r.b.Node }},
		{"it is the database", "", func(r *rig) { r.incomingFrom = netip.AddrPort{} }},
		{"it is master", "dropped, recorded", func(r *rig) { r.incoming.State = heartbeat.StateMaster }},
		{"it is a forced master", "", func(r *rig) {
			r.incoming.State = heartbeat.StateMaster
			r.incoming.Flags |= heartbeat.FlagForced
		}},
		{"it only claims by force", "dropped, recorded", func(r *rig) {
			r.incoming.State = heartbeat.StateClaiming
			r.incoming.Flags |= heartbeat.FlagForced
		}},
		{"it is leaving", "dropped", func(r *rig) { r.incoming.Kind = heartbeat.KindLeave }},
		{"the list of strangers is full", "dropped", func(r *rig) {
			r.strangers = make([]Stranger, maxInactivePeers)
		}},
		{"the rule is off", "", func(r *rig) { r.cfg.Off = rule.Stranger }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.meetStranger()
			c.vary(r)

			c.check(t, "effects", r.effectsOfClusterCheck())
		})
	}
}

// An unknown sender has no list of voters. It belongs to another cluster if it is master, or knows of a term and has
// records. Its epochs are learned all the same. An empty result means that its packet is accepted.
func TestSenderWithoutAListIsAStrangerOnlyIfItHasAPast(t *testing.T) {
	const stranger = "dropped, recorded, epochs learned"

	for _, c := range []rigCase[string]{
		{"it knows of a term and has records", stranger, unchanged},
		{"it knows of no term", "", func(r *rig) { r.incoming.MaxEpoch = 0 }},
		{"it has no records", "", func(r *rig) { r.incoming.Log = heartbeat.LogPos{} }},
		{"it is a master without records", stranger, func(r *rig) {
			r.incoming.State = heartbeat.StateMaster
			r.incoming.Log = heartbeat.LogPos{}
		}},
		{"its release has no lists", "", func(r *rig) { r.incoming.Traits = announce.TraitSections }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t) // The last term had the epoch 5.
			r.meetStranger()
			r.incoming.Voters = announce.Voters{}
			r.incoming.MaxEpoch = 9
			r.incoming.Log = heartbeat.LogPos{Epoch: 9, N: 1}
			c.vary(r)

			c.check(t, "effects", r.effectsOfClusterCheck())
		})
	}
}

// This instance has only copied a list of voters that lacks it. It exchanges that for the list of another cluster's
// master, unless it has taken part in its present cluster.
func TestInstanceWithoutAPastTakesTheListOfAnyMaster(t *testing.T) {
	const stays = "dropped, recorded"

	for _, c := range []rigCase[string]{
		{"it has no past", "list taken", unchanged},
		{"it has been a voter", stays, func(r *rig) { r.disk.Served = true }},
		{"it has followed a master", stays, func(r *rig) { r.follow(r.b) }},
		{"it has records", stays, func(r *rig) { r.log = heartbeat.LogPos{Epoch: 5, N: 1} }},
		{"the sender is a slave", stays, func(r *rig) { r.incoming.State = heartbeat.StateSlave }},
		{"the sender has no list", stays, func(r *rig) { r.incoming.Voters = announce.Voters{} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.storeEverywhere(votersNamed(2, "bcd"))
			r.disk.Served = false
			r.meetStranger()
			r.incoming.State = heartbeat.StateMaster
			c.vary(r)

			c.check(t, "effects", r.effectsOfClusterCheck())
		})
	}
}

// This instance has records but no agreed voters, and a packet arrives from a cluster that has them. It counts as a
// member (an empty result) if its records come from the master b that the sender follows too. Otherwise it gives way.
func TestInstanceWithoutAListGivesWayUnlessItHasTheLogOfTheVotersMaster(t *testing.T) {
	const givesWay = "recorded, gives way"

	for _, c := range []rigCase[string]{
		{"it has that log", "", unchanged},
		{"the sender follows another master", givesWay, func(r *rig) { r.incoming.Master.Instance[0]++ }},
		{"the log is of another term", givesWay, func(r *rig) { r.incoming.Master.Epoch++ }},
		{"a later term is known", givesWay, func(r *rig) { r.disk.Reigned++ }},
		{"it lacks that log, but is on the sender's list", "", func(r *rig) {
			r.incoming.Master.Epoch++
			r.incoming.Voters.Seats[2] = r.self().seat()
		}},
		{"it lacks that log, but uses no quorum", "", func(r *rig) {
			r.incoming.Master.Epoch++
			r.cfg.Quorum = 0
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropAgreedVoters()
			r.follow(r.b)
			r.log = heartbeat.LogPos{Epoch: quorumRigEpoch, N: 1}
			r.meetStranger()
			r.incoming.Master = r.followed.Sighting
			c.vary(r)

			c.check(t, "effects", r.effectsOfClusterCheck())
		})
	}
}

// This instance claims or is master without an agreed list of voters. Then a packet arrives from a cluster whose agreed
// voters do not include it. Only an operator's force lets it go on.
func TestAgreedVotersEndATermOrClaimThatTheyDidNotElect(t *testing.T) {
	for _, c := range []rigCase[heartbeat.State]{
		{"a term", heartbeat.StateStopping, func(r *rig) { r.lead(r.b) }},
		{"a claim", heartbeat.StateSlave, (*rig).announceOwnClaim},
		{"a forced term", heartbeat.StateMaster, func(r *rig) { r.leadByForce() }},
		{"a forced claim", heartbeat.StateClaiming, (*rig).claimByForce},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.dropAgreedVoters()
			r.log = heartbeat.LogPos{Epoch: quorumRigEpoch, N: 1}
			r.meetStranger()
			c.vary(r)

			r.receive(&r.incoming, r.incomingFrom)
			c.check(t, "state", r.state)
		})
	}
}

// A restore from a backup raises the log's epoch by more than restoredEpochGap. The view uses that to mark an instance
// of another cluster as restored.
func TestStrangerCountsAsRestoredIfItsLogIsFarAheadOfOurAgreedList(t *testing.T) {
	const ignored = false

	for _, c := range []rigCase[bool]{
		{"it is far enough ahead", true, unchanged},
		{"it is one epoch short of that", false, func(r *rig) { r.incoming.Log.Epoch-- }},
		{"this instance has no agreed list", false, (*rig).dropAgreedVoters},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := quorumRig(t)
			r.meetStranger()
			r.incoming.Log.Epoch = quorumRigEpoch + restoredEpochGap
			c.vary(r)

			r.recordStranger(&r.incoming, r.incomingFrom, ignored)
			c.check(t, "is restored", r.View(r.now).Strangers[0].Restored)
		})
	}
}

// The upper bits of a list's number N identify the cluster. A new master republishes the list under its own epoch, and
// keeps only those bits.
func TestListOfANewMasterInheritsTheClusterNumber(t *testing.T) {
	r := quorumRig(t)
	want := announce.Version{Epoch: quorumRigEpoch + 1, N: clusterNumberOf(&r.voters)}

	r.disk.Reigned++
	r.lead(r.b)
	r.updateVoters()

	if got := r.voters.Version(); got != want {
		t.Errorf("version of the list = %+v, want %+v", got, want)
	}
}
