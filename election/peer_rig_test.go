package election

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// peerRig is a machine whose state a test sets by hand. It sends a heartbeat each second, so a master's lease lasts 4 s
// and a peer counts as dead after 5 s. At first it is in contact with two peers, and the latest epoch is 7.
type peerRig struct {
	*Machine
	slave  *peer // a slave with a lower id than this instance
	other  *peer // a peer with a greater id than this instance
	master *peer // the same peer as other if this instance follows it, and otherwise nil
}

// peerCase is one variation of a test's situation, with the outcome that the test expects for it.
type peerCase[T comparable] struct {
	name string
	vary func(*peerRig)
	want T
}

func (c peerCase[T]) check(t *testing.T, what string, got T) {
	t.Helper()
	if got != c.want {
		t.Errorf("%s: %s = %v, want %v", c.name, what, got, c.want)
	}
}

// rigUnchanged is the variation that changes nothing.
func rigUnchanged(*peerRig) {}

// rigWithout switches a rule of the protocol off, as the simulator does with Config.Off.
func rigWithout(rule Rules) func(*peerRig) { return func(r *peerRig) { r.cfg.Off |= rule } }

func rigInState(s heartbeat.State) func(*peerRig) { return func(r *peerRig) { r.state = s } }

func rigAfter(d time.Duration) func(*peerRig) { return func(r *peerRig) { r.pass(d) } }

// rigWithAll combines several variations.
func rigWithAll(variations ...func(*peerRig)) func(*peerRig) {
	return func(r *peerRig) {
		for _, vary := range variations {
			vary(r)
		}
	}
}

// rigWithQuorum makes this instance and its two peers the agreed voters, with a quorum of two.
func rigWithQuorum(r *peerRig) {
	r.cfg.Quorum = 2
	r.slave.Quorum = 2
	r.other.Quorum = 2

	r.voters = heartbeat.Voters{Epoch: 7, N: 1, Quorum: 2}
	for _, p := range []*peer{r.self(), r.slave, r.other} {
		r.voters.Add(p.seat())
	}
	r.disk.Voters = r.voters
	r.publishedVoters = r.voters
}

// rigWithCrowd raises the number of peers to 64, which is more than one packet can acknowledge.
func rigWithCrowd(r *peerRig) {
	for i := range byte(62) {
		r.meet(0xa0 + i)
	}
}

// rigWithEndedTerm ends the term of the followed master.
func rigWithEndedTerm(r *peerRig) { r.followed.termEnded = true }

// rigWithSlaveAsWitness turns the slave into the witness database, which has no address.
func rigWithSlaveAsWitness(r *peerRig) { r.slave.addr = netip.AddrPort{} }

// rigWithDeadSlave marks the slave as proved dead.
func rigWithDeadSlave(r *peerRig) { r.slave.provedDead = true }

// rigWithDepartedSlave marks the slave as one that has said goodbye.
func rigWithDepartedSlave(r *peerRig) { r.slave.left = true }

// rigWithFirstReleaseSlave lets the slave run the first release, whose packets have no traits.
func rigWithFirstReleaseSlave(r *peerRig) { r.slave.Traits = 0 }

var peerRigSecret = [32]byte{1, 2, 3}

func peerRigConfig() Config {
	return Config{
		Self:      heartbeat.InstanceID{0x50},
		Node:      heartbeat.NewNodeID("test", "self"),
		Name:      "self",
		Cluster:   "test",
		Delay:     time.Second,
		Retries:   5,
		Candidate: true,
		Votes:     1,
	}
}

// bootedPeerRig returns a machine without peers that has started when the clock was at 0, and has not sent a packet.
func bootedPeerRig(t *testing.T) *peerRig {
	t.Helper()
	m, err := New(peerRigConfig(), State{MaxEpoch: 7, Reigned: 7}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return &peerRig{Machine: m}
}

// masterlessPeerRig returns a slave that follows no master, and has just sent a heartbeat.
func masterlessPeerRig(t *testing.T) *peerRig {
	t.Helper()
	r := bootedPeerRig(t)
	r.pass(time.Hour)
	r.state = heartbeat.StateSlave
	r.slave = r.meet(0x20)
	r.other = r.meet(0x90)

	r.sendEverywhere(heartbeat.KindHeartbeat)
	r.heartbeats.next = r.now + r.timers.Delay
	r.clearOutput()
	return r
}

// followingPeerRig returns a slave that has just received a heartbeat from its master.
func followingPeerRig(t *testing.T) *peerRig {
	t.Helper()
	r := masterlessPeerRig(t)
	r.master = r.other
	r.master.State = heartbeat.StateMaster
	r.master.Epoch = 7
	r.followMaster(r.master)
	r.clearOutput()
	return r
}

// claimingPeerRig returns an instance that has just announced a claim of the given kind against its master.
func claimingPeerRig(t *testing.T, kind claimKind) *peerRig {
	t.Helper()
	r := followingPeerRig(t)
	if kind == claimAfterRefusal {
		r.handleRefusedConnection(r.master.Instance)
	}

	r.startClaim(kind)
	r.completeOutput()
	r.handleSaved(r.out.SaveSeq)
	r.clearOutput()
	return r
}

// masterPeerRig returns a master with two slaves, which has just renewed its lease.
func masterPeerRig(t *testing.T) *peerRig {
	t.Helper()
	r := masterlessPeerRig(t)
	r.state = heartbeat.StateMaster
	r.term = term{epoch: 7, firstSeq: 1}
	r.noMasterSince = 0
	r.mayWorkUntil = r.now + r.timers.Lease
	return r
}

// meet adds a slave that is in contact with this instance. Its id, name and address are derived from b.
func (r *peerRig) meet(b byte) *peer {
	id := heartbeat.InstanceID{b}
	name := fmt.Sprintf("peer-%x", b)

	p := r.addPeer(id)
	p.Packet = heartbeat.Packet{
		State:    heartbeat.StateSlave,
		Flags:    heartbeat.FlagCandidate,
		Traits:   heartbeat.TraitTold,
		Instance: id,
		Node:     heartbeat.NewNodeID("test", name),
		Name:     name,
		Seq:      10,
		Delay:    time.Second,
		Retries:  5,
		Votes:    1,
		ObitHash: heartbeat.ObituaryHash(id, peerRigSecret),
	}
	p.addr = peerRigAddr(b)
	p.hadTwoWayContact = true
	r.renewContact(p)
	return p
}

func peerRigAddr(b byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, b}), 2710)
}

func peerRigObituary(p *peer) heartbeat.Obituary {
	return heartbeat.Obituary{Instance: p.Instance, Secret: peerRigSecret}
}

// renewContact records that p has just acknowledged a new packet of this instance.
func (r *peerRig) renewContact(p *peer) {
	p.heardAt = r.now
	p.ackedPacketSentAt = r.now
	p.hasAcked = true
	r.lastReceivedAt = r.now
}

// silence moves the last contact with the given peers back by d.
func (r *peerRig) silence(d time.Duration, peers ...*peer) {
	for _, p := range peers {
		p.heardAt -= d
		p.ackedPacketSentAt -= d
	}
}

// pass advances the clock. No timer fires, and the process does not count as stalled.
func (r *peerRig) pass(d time.Duration) {
	r.now += d
	r.wakeAt = r.now
}

// packetFrom returns the next heartbeat of p, which acknowledges the last packet of this instance.
func (r *peerRig) packetFrom(p *peer) *heartbeat.Packet {
	packet := p.Packet
	packet.Kind = heartbeat.KindHeartbeat
	packet.Seq++
	packet.Heard = []heartbeat.Heard{{Instance: r.cfg.Self.Prefix(), Seq: uint32(r.lastSentSeq)}}
	return &packet
}

// receiveFrom delivers the next packet of p, and fires no timer.
func (r *peerRig) receiveFrom(p *peer, kind heartbeat.Kind) {
	packet := r.packetFrom(p)
	packet.Kind = kind
	r.receive(packet, p.addr)
}

// broadcast sends a packet to everyone, and returns it with its recipients.
func (r *peerRig) broadcast(kind heartbeat.Kind) Message {
	r.sendEverywhere(kind)
	return r.out.Send[len(r.out.Send)-1]
}

func (r *peerRig) nextHeartbeat() *heartbeat.Packet {
	return r.broadcast(heartbeat.KindHeartbeat).Packet
}

func (r *peerRig) clearOutput() { r.out = Output{} }

// hasSent reports whether the output has a packet of the given kind that goes to p by unicast.
func (r *peerRig) hasSent(kind heartbeat.Kind, p *peer) bool {
	return slices.ContainsFunc(r.out.Send, func(msg Message) bool {
		return msg.Packet.Kind == kind && slices.Contains(msg.To, p.addr)
	})
}

// eventCount returns how many events of the given type the output has.
func (r *peerRig) eventCount(eventType EventType) (count int) {
	for _, e := range r.out.Events {
		if e.Type == eventType {
			count++
		}
	}
	return count
}
