package election

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

const (
	voterSceneNow   = time.Hour
	voterSceneEpoch = 5
)

// voterScene is the machine of the instance "a" in a state that a test arranges by hand.
//
// At first, a is a slave that has run for long and has no master. It is in contact with the slaves b and c. All three
// have stored version 5.3 of the list of voters, in which each has one vote and the mark 1. The quorum is 2.
type voterScene struct {
	*Machine
	b, c *peer
	d    *peer // a further peer, or the one that the test is about

	// packet is the packet that arrives in the test, and from is its source address.
	packet heartbeat.Packet
	from   netip.AddrPort

	processes byte // how many processes of peers the test has made
}

// voterCase is one situation of a table, with the outcome that it must have.
type voterCase[T comparable] struct {
	name    string
	want    T
	arrange func(*voterScene)
}

// checkVoterCases runs each case in a new scene. It applies given and then the case's own arrangement, either of which
// may be nil, and compares the result of outcome with the wanted one.
func checkVoterCases[T comparable](
	t *testing.T, given func(*voterScene), outcome func(*voterScene) T, cases []voterCase[T],
) {
	t.Helper()
	for _, c := range cases {
		s := newVoterScene(t)
		if given != nil {
			given(s)
		}
		if c.arrange != nil {
			c.arrange(s)
		}

		if got := outcome(s); got != c.want {
			t.Errorf("%s: outcome = %+v, want %+v", c.name, got, c.want)
		}
	}
}

func newVoterScene(t *testing.T) *voterScene {
	t.Helper()
	cfg := Config{
		Self:      heartbeat.InstanceID{'a'},
		Node:      heartbeat.NewNodeID("test", "a"),
		Name:      "a",
		Cluster:   "test",
		Delay:     time.Second,
		Retries:   5,
		Candidate: true,
		Quorum:    2,
		Votes:     1,
	}
	saved := State{
		MaxEpoch: voterSceneEpoch,
		Reigned:  voterSceneEpoch,
		Granted:  voterSceneEpoch,
		Voters:   votersNamed(2, "abc"),
		Mark:     1,
		Served:   true,
		Since:    heartbeat.Version{Epoch: 1},
	}
	m, err := New(cfg, saved, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	s := &voterScene{Machine: m}
	s.now = voterSceneNow
	s.state = heartbeat.StateSlave
	s.sentAgo(0)

	s.b = s.add("b")
	s.c = s.add("c")
	s.b.Seniority = s.self().Seniority
	s.c.Seniority = s.self().Seniority
	return s
}

// voterSeatNamed returns a seat with one vote and the mark 1.
func voterSeatNamed(name string) heartbeat.Seat {
	node := heartbeat.NewNodeID("test", name)
	return heartbeat.Seat{Node: [4]byte(node[:4]), Mark: 1, Votes: 1}
}

// votersNamed returns version 5.3 of a list of the scene's cluster. Each letter of names is one voter.
func votersNamed(quorum uint8, names string) heartbeat.Voters {
	v := heartbeat.Voters{Epoch: voterSceneEpoch, N: 7<<16 + 3, Quorum: quorum}
	for i, name := range names {
		v.Seats[i] = voterSeatNamed(string(name))
	}
	return v
}

// votersInWords returns a text such as "2 of ab'c". An apostrophe follows a voter whose mark is not 1.
func votersInWords(v heartbeat.Voters) string {
	names := ""
	for _, name := range strings.Split("abcde", "") {
		i, sameMark := v.Find(voterSeatNamed(name))
		if sameMark {
			names += name
		} else if i >= 0 {
			names += name + "'"
		}
	}
	return fmt.Sprintf("%d of %s", v.Quorum, names)
}

// firstPacketOf returns the first heartbeat of a new process, which is a slave with this instance's list of voters.
func (s *voterScene) firstPacketOf(name string) (heartbeat.Packet, netip.AddrPort) {
	s.processes++
	p := heartbeat.Packet{
		Kind:      heartbeat.KindHeartbeat,
		State:     heartbeat.StateSlave,
		Flags:     heartbeat.FlagCandidate | heartbeat.FlagVoter,
		Traits:    heartbeat.TraitTold | heartbeat.TraitVoters,
		Node:      heartbeat.NewNodeID("test", name),
		Instance:  heartbeat.InstanceID{name[0], s.processes},
		Name:      name,
		Seq:       1,
		Delay:     time.Second,
		Retries:   5,
		Quorum:    2,
		Votes:     1,
		Wish:      1,
		Mark:      1,
		Voters:    s.publishedVoters,
		Seniority: heartbeat.Seniority{Sent: true},
	}
	return p, netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, s.processes}), 2710)
}

// add adds a peer that has long been in contact with this instance, and has never been a voter.
func (s *voterScene) add(name string) *peer {
	packet, addr := s.firstPacketOf(name)
	p := s.addPeer(packet.Instance)
	*p = peer{
		Packet:            packet,
		addr:              addr,
		firstHeardAt:      s.startedAt,
		heardAt:           s.now,
		packetCount:       100,
		ackedPacketSentAt: s.now,
		hasAcked:          true,
		hadTwoWayContact:  true,
	}
	return p
}

// addDatabase adds the witness database, whose register has the mark 9.
func (s *voterScene) addDatabase() *peer {
	p := s.add("witness")
	p.Node = databaseNode
	p.Mark = 9
	p.Flags = heartbeat.FlagVoter
	p.Seniority = heartbeat.Seniority{}
	p.addr = netip.AddrPort{}
	return p
}

// silence lets the last packets of the peers be so old that they count as silent.
func (s *voterScene) silence(peers ...*peer) {
	s.deafen(peers...)
	for _, p := range peers {
		p.heardAt = s.now - s.timers.Down
	}
}

// deafen makes the peers miss this instance's packets, while theirs still arrive.
func (s *voterScene) deafen(peers ...*peer) {
	for _, p := range peers {
		p.ackedPacketSentAt = s.now - s.timers.Down
	}
}

// storeEverywhere makes v the list of voters that this instance and all peers have stored.
func (s *voterScene) storeEverywhere(v heartbeat.Voters) {
	s.voters = v
	s.publishedVoters = v
	s.disk.Voters = v
	for _, p := range s.peers {
		p.Voters = v
	}
}

// dropList makes the present list of voters this instance's own choice, on which the cluster has never agreed.
func (s *voterScene) dropList() {
	own := heartbeat.Voters{Quorum: s.voters.Quorum, Seats: s.voters.Seats}
	s.storeEverywhere(heartbeat.Voters{})
	s.voters = own
	s.disk.Served = false
	s.disk.Since = heartbeat.Version{}
}

// makeClusterNew lets this instance know of no agreed list and of no term.
func (s *voterScene) makeClusterNew() {
	s.dropList()
	s.disk.Reigned = 0
}

// sentAgo records a packet that this instance sent the given time ago, and returns its sequence number.
func (s *voterScene) sentAgo(ago time.Duration) uint64 {
	s.lastSentSeq++
	s.sentPackets[s.lastSentSeq] = sentPacket{seq: s.lastSentSeq, at: s.now - ago, toEveryone: true}
	return s.lastSentSeq
}

// grant lets p vote for this instance's term or claim, in answer to a packet that was sent the given time ago.
func (s *voterScene) grant(p *peer, ago time.Duration) {
	p.votedOnSeq = s.sentAgo(ago)
	p.voteEpoch = s.epoch()
	p.Promise = heartbeat.Sighting{Instance: s.cfg.Self, Epoch: p.voteEpoch, Seq: p.votedOnSeq}
}

// lead makes this instance the master, with its own vote and fresh votes of the given peers.
func (s *voterScene) lead(voters ...*peer) {
	s.state = heartbeat.StateMaster
	s.term = term{epoch: s.disk.Reigned, firstSeq: s.sentAgo(0)}
	s.renewOwnPromise()
	for _, p := range voters {
		s.grant(p, 0)
	}
}

// leadByForce makes this instance a master that an operator has forced.
func (s *voterScene) leadByForce(voters ...*peer) {
	s.lead(voters...)
	s.term.forced = true
}

// announceOwnClaim lets this instance claim the next epoch. The claim is stored and sent.
func (s *voterScene) announceOwnClaim() {
	s.state = heartbeat.StateClaiming
	s.claim = claim{
		epoch:        s.nextEpoch(),
		previousVote: storedVote{epoch: s.disk.Granted},
		stored:       true,
		firstSeq:     s.sentAgo(0),
		announcedAt:  s.now,
	}
	s.disk.Granted = s.claim.epoch
	s.disk.GrantedTo = s.cfg.Self
	s.renewOwnPromise()
}

// claimByForce lets this instance claim on an operator's order.
func (s *voterScene) claimByForce() {
	s.announceOwnClaim()
	s.claim.kind = claimForced
}

// follow makes p the master that this instance follows.
func (s *voterScene) follow(p *peer) {
	p.State = heartbeat.StateMaster
	p.Epoch = voterSceneEpoch
	p.Asks = voterSceneEpoch
	s.followMaster(p)
}

// resignFor lets the master c resign and name the given successor.
func (s *voterScene) resignFor(successor heartbeat.InstanceID) {
	s.follow(s.c)
	s.c.State = heartbeat.StateSlave
	s.followed.termEnded = true
	s.noMasterSince = s.now
	s.resignation.Resignation = heartbeat.Resignation{Instance: s.c.Instance, Epoch: voterSceneEpoch, Heir: successor}
}

// remove records that an operator has removed p for good.
func (s *voterScene) remove(p *peer) {
	s.cfg.Members.Removals = append(s.cfg.Members.Removals, Removal{Member: p.seat().Machine(), Final: true})
}

// declareGone records that an operator has declared p gone under the present list of voters. It may return.
func (s *voterScene) declareGone(p *peer) {
	removal := Removal{Member: p.seat().Machine(), List: s.voters.Version()}
	s.cfg.Members.Removals = append(s.cfg.Members.Removals, removal)
}

// beginEmbargo makes this instance one that has just started, and does not vote for a new master yet.
func (s *voterScene) beginEmbargo() { s.noVotingUntil = s.now + time.Second }

func (s *voterScene) hasEmitted(eventType EventType) bool {
	return slices.ContainsFunc(s.out.Events, func(e Event) bool { return e.Type == eventType })
}

// lastKindSent returns the kind of the last packet that this instance has sent, or 0 if it has sent none.
func (s *voterScene) lastKindSent() heartbeat.Kind {
	if len(s.out.Send) == 0 {
		return 0
	}
	return s.out.Send[len(s.out.Send)-1].Packet.Kind
}

// voterFacts collects the names of the facts that are true after a test's action.
type voterFacts []string

func (f *voterFacts) add(name string, isTrue bool) {
	if isTrue {
		*f = append(*f, name)
	}
}

func (f *voterFacts) String() string { return strings.Join(*f, ", ") }
