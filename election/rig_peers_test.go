package election

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

var rigSecret = [32]byte{1, 2, 3}

func rigAddr(b byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, b}), 2710)
}

func obituaryOf(p *peer) heartbeat.Obituary {
	return heartbeat.Obituary{Instance: p.Instance, Secret: rigSecret}
}

// firstPacketOf returns the first heartbeat of a new process, which is a slave with this instance's list of voters.
// Its id begins with the first letter of its name.
func (r *rig) firstPacketOf(name string) (heartbeat.Packet, netip.AddrPort) {
	r.processes++
	addr := rigAddr(100 + r.processes)

	p := r.template.Packet
	p.Kind = heartbeat.KindHeartbeat
	p.State = heartbeat.StateSlave
	p.Flags |= heartbeat.FlagCandidate
	p.Delay = rigDelay
	p.Retries = uint16(rigPeerTimeout / rigDelay)
	p.Voters = r.publishedVoters

	p.Name = name
	p.Node = heartbeat.NewNodeID("test", name)
	p.Instance = heartbeat.InstanceID{name[0], r.processes}
	p.ObitHash = heartbeat.ObituaryHash(p.Instance, rigSecret)

	// Only a peer with records needs an address from which they can be copied.
	if p.Log.N > 0 {
		p.Cache = netip.AddrPortFrom(addr.Addr(), 2711)
	}
	return p, addr
}

// add adds a slave that is in contact with this instance. A name that is in use gives another process of that machine.
func (r *rig) add(name string) *peer {
	packet, addr := r.firstPacketOf(name)

	p := r.addPeer(packet.Instance)
	p.Packet = packet
	p.addr = addr
	p.firstHeardAt = cmp.Or(r.template.firstHeardAt, r.now)
	p.packetCount = r.template.packetCount
	r.renewContact(p)
	return p
}

// addDatabase adds the witness database, whose register has the mark 9.
func (r *rig) addDatabase() *peer {
	p := r.add("witness")
	p.Node = databaseNode
	p.Mark = 9
	p.Flags = heartbeat.FlagVoter
	p.Seniority = announce.Seniority{}
	p.addr = netip.AddrPort{}
	return p
}

// restart adds a later process of p's machine, which has the same state as p.
func (r *rig) restart(p *peer) *peer {
	later := r.add(p.Name)
	id := later.Instance
	later.Packet = p.Packet
	later.Instance = id
	p.heardAt -= time.Millisecond
	return later
}

// withCrowd raises the number of peers to twice as many as one packet can acknowledge.
func withCrowd(r *rig) {
	for i := range 2*maxHeardEntries - 2 {
		r.add(fmt.Sprint("x", i))
	}
}

// renewContact records that p has just acknowledged a new packet of this instance.
func (r *rig) renewContact(p *peer) {
	p.heardAt = r.now
	p.ackedPacketSentAt = r.now
	p.hasAcked = true
	p.hadTwoWayContact = true
	r.lastReceivedAt = r.now
}

// silenceFor moves the last contact with the peers back by d.
func (r *rig) silenceFor(d time.Duration, peers ...*peer) {
	for _, p := range peers {
		p.heardAt -= d
		p.ackedPacketSentAt -= d
	}
}

// silence makes the peers silent for so long that they count as down.
func (r *rig) silence(peers ...*peer) {
	r.deafen(peers...)
	for _, p := range peers {
		p.heardAt = r.now - rigPeerTimeout
	}
}

// deafen makes the peers miss this instance's packets, while theirs still arrive.
func (r *rig) deafen(peers ...*peer) {
	for _, p := range peers {
		p.ackedPacketSentAt = r.now - r.timers.Down
	}
}

// packetFrom returns the next heartbeat of p, which acknowledges the last packet of this instance.
func (r *rig) packetFrom(p *peer) *heartbeat.Packet {
	packet := p.Packet
	packet.Kind = heartbeat.KindHeartbeat
	packet.Seq++
	packet.Heard = []heartbeat.Heard{{Instance: r.cfg.Self.Prefix(), Seq: uint32(r.lastSentSeq)}}
	return &packet
}

// receiveFrom delivers the next packet of p, and fires no timer.
func (r *rig) receiveFrom(p *peer, kind heartbeat.Kind) {
	packet := r.packetFrom(p)
	packet.Kind = kind
	r.receive(packet, p.addr)
}

// withSlaveAsWitness turns the slave into the witness database, which has no address.
func withSlaveAsWitness(r *rig) { r.b.addr = netip.AddrPort{} }

// withDeadSlave marks the slave as proved dead.
func withDeadSlave(r *rig) { r.b.provedDead = true }

// withDepartedSlave marks the slave as one that has said goodbye.
func withDepartedSlave(r *rig) { r.b.left = true }

// rigRecord returns the position of a record of the last term.
func rigRecord(n uint64) heartbeat.LogPos { return heartbeat.LogPos{Epoch: 5, N: n} }

// emptyLogs removes all records from all copies of the cache.
func (r *rig) emptyLogs() {
	r.log = heartbeat.LogPos{}
	for _, p := range r.peers {
		p.Log = heartbeat.LogPos{}
	}
}

// voterSeatNamed returns a seat with one vote and the mark 1.
func voterSeatNamed(name string) announce.Seat {
	node := heartbeat.NewNodeID("test", name)
	return announce.Seat{Node: [4]byte(node[:4]), Mark: 1, Votes: 1}
}

// votersNamed returns version 5.3 of a list of the rig's cluster. Each letter of names is one voter.
func votersNamed(quorum uint8, names string) announce.Voters {
	v := announce.Voters{Epoch: quorumRigEpoch, N: 7<<16 + 3, Quorum: quorum}
	for i, name := range names {
		v.Seats[i] = voterSeatNamed(string(name))
	}
	return v
}

// votersInWords returns a text such as "2 of ab'c". An apostrophe follows a voter whose mark is not 1.
func votersInWords(v announce.Voters) string {
	names := ""
	for name := range strings.SplitSeq("abcde", "") {
		i, sameMark := v.Find(voterSeatNamed(name))
		if sameMark {
			names += name
		} else if i >= 0 {
			names += name + "'"
		}
	}
	return fmt.Sprintf("%d of %s", v.Quorum, names)
}

// useQuorum makes this instance and its peers the agreed voters, with a quorum of two.
func (r *rig) useQuorum() {
	r.cfg.Quorum = 2
	voters := announce.Voters{Epoch: r.lastTerm, N: 1, Quorum: 2}
	voters.Add(r.self().seat())
	for _, p := range r.peers {
		p.Quorum = 2
		p.Wish = 1
		p.Traits |= announce.TraitVoters
		voters.Add(p.seat())
	}

	r.voters = voters
	r.publishedVoters = voters
	r.disk.Voters = voters
}

// useCommits is like useQuorum, and also lets all instances commit by that quorum. Their copies are intact, and are
// kept in memory.
func (r *rig) useCommits() {
	r.useQuorum()
	r.cfg.Commits = true
	r.copyFlags = heartbeat.CopyIntact
	for _, p := range r.peers {
		p.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyIntact
	}
}

// keepNoCopy makes p a voter without a copy of the cache, which has not lent its votes.
func (r *rig) keepNoCopy(p *peer) { r.lendVotes(p, announce.Machine{}) }

// lendVotes makes p a voter without a copy of the cache, which has lent its votes to the given machine.
func (*rig) lendVotes(p *peer, to announce.Machine) {
	p.Flags &^= heartbeat.FlagCandidate
	p.Log = heartbeat.LogPos{}
	p.Copy.Flags |= heartbeat.CopyNone
	p.Copy.Sole = to
}

// dropQuorumCommits lets p run without a quorum, so that it reports nothing about its copy of the cache.
func (*rig) dropQuorumCommits(p *peer) { p.Copy.Flags = 0 }

// storeEverywhere makes v the list of voters that this instance and all peers have stored.
func (r *rig) storeEverywhere(v announce.Voters) {
	r.voters = v
	r.publishedVoters = v
	r.disk.Voters = v
	for _, p := range r.peers {
		p.Voters = v
	}
}

// dropAgreedVoters makes the present list of voters this instance's own choice, on which the cluster has never agreed.
func (r *rig) dropAgreedVoters() {
	own := announce.Voters{Quorum: r.voters.Quorum, Seats: r.voters.Seats}
	r.storeEverywhere(announce.Voters{})
	r.voters = own
	r.disk.Served = false
	r.disk.Since = announce.Version{}
}

// makeClusterNew lets this instance know of no agreed list and of no term.
func (r *rig) makeClusterNew() {
	r.dropAgreedVoters()
	r.disk.Reigned = 0
}

// remove records that an operator has removed p for good.
func (r *rig) remove(p *peer) {
	r.cfg.Members.Removals = append(r.cfg.Members.Removals, Removal{Member: p.seat().Machine(), Final: true})
}

// declareGone records that an operator has declared p gone under the present list of voters. It may return.
func (r *rig) declareGone(p *peer) {
	removal := Removal{Member: p.seat().Machine(), List: r.voters.Version()}
	r.cfg.Members.Removals = append(r.cfg.Members.Removals, removal)
}

// effectsOnIdentity runs act, and describes what that has done to this instance's identity and state.
func (r *rig) effectsOnIdentity(act func()) string {
	node := r.cfg.Node
	mark := r.disk.Mark
	state := r.state
	act()

	var facts factList
	facts.add("reported", r.hasEmitted(EventClone))
	facts.add("new id", r.cfg.Node != node)
	facts.add("new mark", r.disk.Mark != mark)
	facts.add("at fault", r.state == heartbeat.StateFault)
	facts.add("slave", r.state == heartbeat.StateSlave && r.state != state)
	return facts.String()
}

// restoreAndMeetOldMachine puts this instance into a cluster that was just restored from a backup. It prepares a packet
// of the old machine x, which still has the list of the voters x, y and z.
func (r *rig) restoreAndMeetOldMachine() {
	r.dropAgreedVoters()
	r.log = heartbeat.LogPos{Epoch: 10_000_000, N: 1}
	r.disk.Reigned = r.log.Epoch
	r.disk.MaxEpoch = r.log.Epoch
	r.meetOldMachine("x")
}

// meetOldMachine prepares the first packet of a machine from before the restore.
func (r *rig) meetOldMachine(name string) {
	r.incoming, r.incomingFrom = r.firstPacketOf(name)
	r.incoming.Voters = votersNamed(2, "xyz")
}

// trackSender records the sender of the packet as an old machine.
func (r *rig) trackSender() { r.trackOldMachine(&r.incoming, true) }

// reportComplete lets the cache report that this instance and the given peers have all committed records.
func (r *rig) reportComplete(peers ...*peer) {
	report := Committed{Seq: r.commitHolders.Seq, Complete: []heartbeat.InstanceID{r.cfg.Self}}
	for _, p := range peers {
		report.Complete = append(report.Complete, p.Instance)
	}
	r.recordCommitReport(report)
}

// borrow lets this master request the votes of c, which stores the loan and answers.
func (r *rig) borrow() {
	r.term.borrowRequestSeq = r.lastSentSeq + 1
	r.collectVotes()
	r.lendVotes(r.c, r.ownMachineID())
}

// joinRestoredCluster makes this instance an empty member of a cluster that knows of a term, but has no agreed voters.
// Its peers have records.
func (r *rig) joinRestoredCluster() {
	r.useQuorum()
	r.voters.Epoch = 0
	r.cfg.Founding = FoundWithAll
	r.cfg.Kept = true
	r.founders = &Founders{}
	r.log = heartbeat.LogPos{}
}

// fence records that a fence command runs for the peer.
func (r *rig) fence(p *peer) {
	r.fenceTargets = append(r.fenceTargets, FenceBegan{Name: p.Name})
}

// meetOtherVoters leaves this instance without agreed voters, while those of another cluster reject it.
func (r *rig) meetOtherVoters() {
	r.voters.Epoch = 0
	r.strangers = []Stranger{{Name: "d", Agreed: true, heardAt: r.now}}
}

// voteWithLittleLeaseLeft is the age of a vote that is still valid, but for less than half a lease.
const voteWithLittleLeaseLeft = 3 * time.Second

// offerSpare lets the voter c fall silent, and adds the spare d.
func (r *rig) offerSpare() {
	r.silence(r.c)
	r.d = r.add("d")
}

// dropQuorumSetting leaves this instance without a quorum, while its peers have one.
func (r *rig) dropQuorumSetting() {
	r.cfg.Quorum = 0
	r.storeEverywhere(announce.Voters{})
}
