package diagnose

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/ping33"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

func witnessDown(f *Facts)     { witnessOf(f).Err = errors.New("refused") }
func forceIsUseless(f *Facts)  { f.View.ForceHelps = false }
func awaitingCluster(f *Facts) { f.View.Awaits = true }
func selfRemoved(f *Facts)     { f.View.Removed = true }
func withStranger(f *Facts)    { f.View.Strangers = []election.Stranger{{Name: "d", Addr: someAddress}} }
func withSilentPeer(f *Facts)  { f.SilentPeers = []string{"h"} }
func nothingReceived(f *Facts) { f.Packets.Received = 0 }

func withStoppedAddress(f *Facts) {
	silence := vipholder.Silence{Addresses: []netip.Addr{someAddress.Addr()}, Master: "b", Stopped: true}
	addressesOf(f).Silences = []vipholder.Silence{silence}
}

func withVoter(name string) func(*Facts) {
	return func(f *Facts) { f.View.Voters = []election.VoterView{{Name: name, Votes: 1, Heard: true}} }
}

func TestStatementsOnVoters(t *testing.T) {
	checkStatements(t, []statement{
		{"have not yet agreed", when{asMaster, notAgreed}, unless{namedVoters, quorumOf(1)}},
		{"failover.quorum = 2 in the instance's settings on m, b", when{notAgreed}, unless{votesOf(2)}},
		{"They will agree once the witness database", when{notAgreed, votesOf(2), witnessDown}, unless{votesOf(3)}},
		{"list the names of the voters", when{notAgreed, votesOf(2)}, unless{withClusterID, witnessDown}},
		{`database gives "a" no vote`, when{witnessDown}, unless{asListener}},
		{"counts for nothing", when{quorumOf(0), peerWhy("b", announce.ReasonWitness)}, unless{peerSilent("b")}},
		{
			"has failover.quorum=3",
			when{func(f *Facts) { f.View.Peers[1].Quorum = 3 }},
			unless{quorumOf(0), peerRemoved("b")},
		},
		{"A greater quorum", when{votesOf(5)}, unless{notAgreed}},
		{"Agreed:true", nil, unless{notAgreed}},
		{"Agreed:true", when{notAgreed, namedVoters}, unless{quorumOf(0)}},
	})
}

func TestStatementsOnRedundancy(t *testing.T) {
	checkStatements(t, []statement{
		{"One more failure", when{votesOf(2)}, unless{tooFewVotes, together(quorumOf(1), votesOf(1))}},
		{"One more failure", when{votesOf(3), func(f *Facts) { f.View.Needed = 3 }}, unless{notAgreed}},
		{
			"No vote can be stored",
			when{withVoter("a"), ownWhy(announce.ReasonDisk)},
			unless{
				ownWhy(0),
				withVoter("b"),
				together(quorumOf(1), votesOf(2)),
				func(f *Facts) { f.View.Voters[0].Heard = false },
			},
		},
		{
			"no other master can be elected",
			when{withVoter("b"), peerWhy("b", announce.ReasonDisk), func(f *Facts) { f.View.Voters[0].Votes = 2 }},
			unless{peerSilent("b")},
		},
		{"No slave could take over", when{asMaster, peerWhy("b", drained), peerMaster("c")}, unless{alone}},
		{
			"in the status of c",
			when{asMaster, peerWhy("b", drained), peerWhy("c", announce.ReasonHealth)},
			unless{peerMaster("c"), peerSilent("c"), peerWhy("c", announce.ReasonWitness)},
		},
		{
			"was forced",
			when{asMaster, votesOf(1), func(f *Facts) { f.View.Forced = true }},
			unless{votesOf(2), asSlave},
		},
	})
}

func TestStatementsOnAMissingMaster(t *testing.T) {
	checkStatements(t, []statement{
		{
			"It needs a machine that has",
			when{alone, awaitingCluster, func(f *Facts) { f.Settings.Founded = true }},
			nil,
		},
		{
			"on i is finished",
			when{unready(drained, slices.Repeat([]announce.Reasons{drained}, 8)...), peerSilent("b")},
			unless{peerAge("b", 0)},
		},
		{
			"too few votes for its first master",
			when{alone, tooFewVotes, notAgreed, func(f *Facts) { f.View.Needed = 3 }},
			unless{awaitingCluster, quorumOf(3), func(f *Facts) { f.View.Agreed = true }},
		},
		{
			"promote --force --yes",
			when{alone, tooFewVotes, withClusterID},
			unless{forceIsUseless, laterGeneration, withStranger},
		},
		{"promote --force", when{alone, tooFewVotes, withSilentPeer}, nil},
		{
			"promote --force",
			when{alone, tooFewVotes, func(f *Facts) { f.Foreign = someAddress.Addr() }},
			unless{withSilentPeer},
		},
		{
			"force b to become",
			when{masterGone, tooFewVotes, peerLog("b", 1)},
			unless{peerLog("b", 0), peerSilent("b"), peerWhy("b", drained)},
		},
		{
			"force b to become",
			when{masterGone, tooFewVotes, func(f *Facts) { f.Settings.Name = "z" }},
			unless{func(f *Facts) { f.View.Log.N = 1 }},
		},
		{"A witness cannot become master", when{alone, tooFewVotes, asWitness}, unless{forceIsUseless}},
		{
			"waits for all of failover.peers",
			when{alone, awaitingCluster},
			unless{func(f *Facts) { f.Settings.Founded = true }},
		},
		{
			"does not vote until",
			when{alone, withClusterID, func(f *Facts) { f.View.Unsure = true }},
			unless{tooFewVotes, followingM, asMaster},
		},
		{"does not vote until", when{alone, tooFewVotes, func(f *Facts) { f.View.Unsure = true }}, nil},
		{"No master is known", when{alone}, unless{func(f *Facts) { f.View.Fault = "x" }}},
		{"No instance may become master", when{unready(drained)}, unless{asListener, followingM}},
		{
			"If c is a clone, start the original",
			when{alone, func(f *Facts) { f.View.Commit = election.CommitView{Lacking: "x", PossibleClone: "c"} }},
			unless{func(f *Facts) { f.View.Commit.PossibleClone = "" }},
		},
		{"may lack writes", when{alone, func(f *Facts) { f.View.Commit.Lacking = "x" }}, unless{tooFewVotes}},
		{
			"Start the instance on d.",
			when{alone, func(f *Facts) { f.Members.Members = []statedir.Member{{}, {Name: "a"}, {Name: "d"}} }},
			nil,
		},
	})
}

func TestStatementsOnMembers(t *testing.T) {
	checkStatements(t, []statement{
		{`The peer "x"`, when{func(f *Facts) { f.SilentPeers = []string{"x"} }}, unless{withMembers}},
		{"but is still needed", when{selfRemoved, withVoter("a")}, nil},
		{"but still runs.", when{selfRemoved}, unless{asMaster, withVoter("a")}},
		{"was removed, but still runs", when{peerRemoved("b")}, unless{peerSilent("b"), withVoter("b")}},
		{"is master too", when{peerRemoved("b"), peerMaster("b")}, nil},
		{"is master too", when{func(f *Facts) { f.View.State = heartbeat.StateMaster }}, unless{asSlave}},
		{
			"has disappeared",
			when{peerSilent("b"), func(f *Facts) { f.View.Missing = []string{"b"} }},
			unless{func(f *Facts) { f.Settings.Name = "b" }},
		},
		{
			"for a day, and",
			when{func(f *Facts) { f.About = map[heartbeat.InstanceID]string{idB: "1.1.0 "} }},
			unless{func(f *Facts) { f.Version = "" }},
		},
		{
			`The member "x"`,
			when{withMembers, func(f *Facts) { f.Unheard = f.Members.Members }},
			unless{func(f *Facts) { f.View.Voters = nil }},
		},
		{
			`The peer "h"`,
			when{withMembers, withSilentPeer, func(f *Facts) { f.View.Voters = nil }},
			unless{func(f *Facts) { f.Members.Removals = []statedir.Removal{{}} }},
		},
		{
			"has no failover.cluster.id",
			nil,
			unless{notAgreed, func(f *Facts) { f.View.Cache = netip.MustParseAddrPort("127.0.0.1:1") }},
		},
		{"its vote does not count yet", when{func(f *Facts) { f.View.Joining = true }}, unless{asMaster}},
		{
			"Unknown:[b m]",
			when{func(f *Facts) { f.Reports = map[heartbeat.InstanceID]peerinfo.Report{f.ID: {}} }},
			unless{peerRemoved("b"), func(f *Facts) { f.Reports = nil }},
		},
		{"Compared:[a b]", when{withEdits}, unless{peerRemoved("b")}},
		{"differ in failover.delay", when{withEdits, func(f *Facts) { f.JustReloaded = true }}, nil},
	})
}

func TestStatementsOnTheNetwork(t *testing.T) {
	checkStatements(t, []statement{
		{
			"has heard no other instance",
			when{asMaster, quorumOf(0), nothingReceived},
			unless{
				asSlave,
				quorumOf(2),
				laterGeneration,
				func(f *Facts) { f.Settings.Network.Peers = []config.Peer{{Host: "h"}} },
			},
		},
		{"Multicast does not work", when{func(f *Facts) { f.Heard.Group = time.Hour }}, unless{alone}},
		{"which failover.peers lacks", when{withSilentPeer, func(f *Facts) { f.Unlisted = []string{"i"} }}, nil},
		{"without a signature", when{withWeakSettings}, unless{func(f *Facts) { f.Authenticated = true }}},
		{"anyone on the machine", when{func(f *Facts) { f.Settings.Network.Interface = "lo" }}, nil},
		{"stopped answering the slave", when{peerService("b", announce.ServiceRivaled)}, unless{peerSilent("b")}},
		{"State:silent", when{peerAge("b", lease+1)}, unless{peerAge("b", lease)}},
	})
}

func TestStatementsOnTwoClusters(t *testing.T) {
	checkStatements(t, []statement{
		{"g, h and others", when{unready(0, make([]announce.Reasons, 8)...), withStranger, fillIn}, nil},
		{
			"This group consists of a, b,",
			when{withStranger, func(f *Facts) { f.View.Peers[1].Addr = netip.MustParseAddrPort("192.0.2.2:2710") }},
			unless{peerSilent("b"), func(f *Facts) { f.View.Peers[1].Addr = someAddress }},
		},
		{"consists of a, and the other", when{withStranger}, nil},
		{
			"this group's master will",
			when{withStranger},
			unless{
				notAgreed,
				alone,
				func(f *Facts) { f.View.Strangers = []election.Stranger{{Agreed: true}, {}} },
				func(f *Facts) { f.View.Strangers = []election.Stranger{{Master: true}, {}} },
			},
		},
		{"this group's master will", when{asMaster, withStranger}, nil},
		{"even in this group", when{withStranger, notAgreed, func(f *Facts) { f.View.Strangers[0].Log.N = 1 }}, nil},
	})
}

func TestStatementsOfProtocol33(t *testing.T) {
	checkStatements(t, []statement{
		{"sends no heartbeats and", when{with33, func(f *Facts) { f.View.Unhealthy = true }}, unless{asMaster}},
		{
			"could not become master again",
			when{
				asMaster,
				byPositions,
				func(f *Facts) { f.View.Unhealthy = true },
				func(f *Facts) { f.View.Pause = "x" },
			},
			unless{asSlave, func(f *Facts) { f.View.Unhealthy = false }, func(f *Facts) { f.View.Pause = "" }},
		},
		{
			"No other instance has contacted",
			when{with33, nothingReceived, lasting(time.Hour), func(f *Facts) { f.Protocol.ByTCP = true }},
			unless{func(f *Facts) { f.Protocol.ByTCP = false }},
		},
		{
			"would be the Java instance",
			when{asMaster, byPositions, func(f *Facts) { f.View.Peers[0] = java("h:2", 1) }},
			unless{asSlave, alone},
		},
		{
			"incompatible versions",
			when{with33, func(f *Facts) { f.View.Peers = []election.PeerView{java("10.0.0.2", 1), java("h:3", 2)} }},
			unless{func(f *Facts) { f.View.Peers[1].ID = ping33.Instance([16]byte{1}, true) }},
		},
		{"Address:b ", when{func(f *Facts) { f.Protocol.ByTCP = true }}, nil},
		{"State:silent", when{byPositions, peerAge("b", 3*time.Second)}, unless{peerMaster("b")}},
	})
}

func TestRemovedMemberIsNoLongerCalledSilent(t *testing.T) {
	f := factsWith(withMembers)
	f.Lasting = []admin.Finding{{Code: admin.ProblemPeerSilent, Of: "y"}}
	if got := f.Problems(); len(got) > 0 {
		t.Errorf("problems = %v, want none", got)
	}
}

func TestKeysAreShownOnlyIfAllShareOne(t *testing.T) {
	report := peerinfo.Report{Keys: []string{"k1"}, Sums: map[string]map[string]string{"k1": nil}}
	checkStatements(t, []statement{{
		"Keys:[k1]",
		when{func(f *Facts) { f.Reports = map[heartbeat.InstanceID]peerinfo.Report{f.ID: report, idB: report} }},
		unless{func(f *Facts) { f.Reports[idB] = peerinfo.Report{Keys: []string{"k2"}} }},
	}})
}
