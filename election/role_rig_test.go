package election

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// roleRig is the machine of the instance a, in a state that a test builds directly. It starts as a slave without a
// master and without a quorum, and is in contact with its peers b and c. The last term had the epoch 5, and all logs
// end at its record 10.
type roleRig struct {
	*Machine
	b, c *peer
}

// These are the time limits of a roleRig.
const (
	rigDelay   = time.Second
	rigDown    = 5 * rigDelay
	rigBackoff = 3 * rigDelay
)

// roleCheck returns a function that tests one case of a rule. Each case gets a new rig, applies setUp and then its own
// change, and compares the outcome with want. Both setUp and change may be nil.
func roleCheck[T comparable](
	t *testing.T, setUp func(*roleRig), outcome func(*roleRig) T,
) func(situation string, want T, change func(*roleRig)) {
	return func(situation string, want T, change func(*roleRig)) {
		t.Helper()
		m := newRoleRig(t)
		if setUp != nil {
			setUp(m)
		}
		if change != nil {
			change(m)
		}

		m.out = Output{}
		if got := outcome(m); got != want {
			t.Errorf("if %s, the outcome is %+v, want %+v", situation, got, want)
		}
	}
}

func newRoleRig(t *testing.T) *roleRig {
	t.Helper()
	cfg := Config{
		Self:      heartbeat.InstanceID{1},
		Node:      heartbeat.NodeID{'a'},
		Name:      "a",
		Delay:     rigDelay,
		Retries:   int(rigDown / rigDelay),
		Candidate: true,
		Votes:     1,
	}
	machine, err := New(cfg, State{MaxEpoch: 5, Reigned: 5, Mark: 1}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	m := &roleRig{Machine: machine}
	m.now = time.Hour
	m.state = heartbeat.StateSlave
	m.noMasterSince = m.now
	m.heartbeats.next = m.now + rigDelay
	m.log = rigRecord(10)
	m.b = m.join("b")
	m.c = m.join("c")
	return m
}

// rigRecord returns the position of a record of the last term.
func rigRecord(n uint64) heartbeat.LogPos { return heartbeat.LogPos{Epoch: 5, N: n} }

// join adds a slave that is in contact with this instance. Its name is one letter.
func (m *roleRig) join(name string) *peer {
	number := byte(len(m.peers) + 2)
	host := netip.AddrFrom4([4]byte{192, 0, 2, number})

	p := m.addPeer(heartbeat.InstanceID{number})
	p.Node = heartbeat.NodeID{name[0]}
	p.Name = name
	p.Kind = heartbeat.KindHeartbeat
	p.State = heartbeat.StateSlave
	p.Flags = heartbeat.FlagCandidate | heartbeat.FlagVoter
	p.Delay = rigDelay
	p.Retries = uint16(m.cfg.Retries)
	p.Log = m.log
	p.Mark = 1
	p.addr = netip.AddrPortFrom(host, 2710)
	p.Cache = netip.AddrPortFrom(host, 2711)
	m.hear(p)
	return p
}

// hear records that a packet of p has just arrived, and has acknowledged one of ours.
func (m *roleRig) hear(p *peer) {
	p.heardAt = m.now
	p.ackedPacketSentAt = m.now
	p.hasAcked = true
	p.hadTwoWayContact = true
	m.lastReceivedAt = m.now
}

// deafen makes the peers' acknowledgements too old, although their packets still arrive.
func (m *roleRig) deafen(peers ...*peer) {
	for _, p := range peers {
		p.ackedPacketSentAt = m.now - rigDown
	}
}

// mute makes the peers silent for so long that they count as down.
func (m *roleRig) mute(peers ...*peer) {
	m.deafen(peers...)
	for _, p := range peers {
		p.heardAt = m.now - rigDown
	}
}

// restart adds a later process of p's machine, which has the same state as p.
func (m *roleRig) restart(p *peer) *peer {
	later := m.join(p.Name)
	id := later.Instance
	later.Packet = p.Packet
	later.Instance = id
	p.heardAt -= time.Millisecond
	return later
}

// emptyLogs removes all records from all copies of the cache.
func (m *roleRig) emptyLogs() {
	m.log = heartbeat.LogPos{}
	for _, p := range m.peers {
		p.Log = heartbeat.LogPos{}
	}
}

// useQuorum makes a, b and c the agreed voters, two of which are a majority.
func (m *roleRig) useQuorum() {
	m.cfg.Quorum = 2
	voters := heartbeat.Voters{Epoch: 5, Quorum: 2}
	voters.Add(m.self().seat())
	for _, p := range m.peers {
		p.Quorum = 2
		p.Wish = 1
		p.Traits |= heartbeat.TraitVoters
		voters.Add(p.seat())
	}

	m.voters = voters
	m.publishedVoters = voters
	m.disk.Voters = voters
}

// useCommits is like useQuorum, and also lets all instances commit by that quorum. Their copies are intact, and are
// kept in memory.
func (m *roleRig) useCommits() {
	m.useQuorum()
	m.cfg.Commits = true
	m.copyFlags = heartbeat.CopyIntact
	for _, p := range m.peers {
		p.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyIntact
	}
}

// lend makes c a voter without a copy of the cache, which has lent its votes to the given machine, or to none.
func (m *roleRig) lend(to heartbeat.Machine) {
	m.c.Flags &^= heartbeat.FlagCandidate
	m.c.Log = heartbeat.LogPos{}
	m.c.Copy.Flags |= heartbeat.CopyNone
	m.c.Copy.Sole = to
}

// follow makes b the master of the epoch 5, and this instance its slave.
func (m *roleRig) follow() {
	m.b.State = heartbeat.StateMaster
	m.b.Epoch = 5
	m.followMaster(m.b)
}

// seeResignation lets the master b resign at the given record, and name the successor.
func (m *roleRig) seeResignation(successor heartbeat.InstanceID, record uint64) {
	m.follow()
	m.b.State = heartbeat.StateSlave
	r := heartbeat.Resignation{Instance: m.b.Instance, Epoch: 5, Heir: successor, Log: rigRecord(record)}
	m.handleResignation(&r, CauseSwitchover)
}

// seeStepDown lets the master b become a slave without a resignation.
func (m *roleRig) seeStepDown() {
	m.follow()
	m.b.State = heartbeat.StateSlave
	m.handleNonMasterPacket(m.b, &m.b.Packet)
}

// seeDeath lets the master b die, and delivers the proof.
func (m *roleRig) seeDeath() {
	m.follow()
	proof := heartbeat.Obituary{Instance: m.b.Instance, Secret: [32]byte{1}}
	m.b.ObitHash = heartbeat.ObituaryHash(proof.Instance, proof.Secret)
	m.handleDeath(proof, m.now)
}

// seeRefusal lets the host of the master b refuse a connection.
func (m *roleRig) seeRefusal() {
	m.follow()
	m.handleRefusedConnection(m.b.Instance)
}

// storeState completes all saves that were requested.
func (m *roleRig) storeState() {
	m.disk.dirty = false
	m.disk.saveSeq++
	m.handleSaved(m.disk.saveSeq)
}

// campaign starts a claim, and stores its epoch.
func (m *roleRig) campaign(kind claimKind) {
	m.startClaim(kind)
	m.storeState()
}

// collectVotes sends a heartbeat, which all peers answer with their votes.
func (m *roleRig) collectVotes() {
	m.sendEverywhere(heartbeat.KindHeartbeat)
	for _, p := range m.peers {
		p.votedOnSeq = m.lastSentSeq
		p.voteEpoch = m.epoch()
	}
}

// win makes this instance the master of the epoch 5. It has a whole lease, and has not started its work.
func (m *roleRig) win() {
	m.state = heartbeat.StateOpening
	m.noMasterSince = 0
	m.term = term{epoch: 5, firstSeq: m.lastSentSeq + 1}
	m.term.logCatchUp = logCatchUp{wonAt: m.now, logLastGrewAt: m.now, logEndAtLastGrowth: m.log}
	m.collectVotes()
}

// lead is like win, but the work has started.
func (m *roleRig) lead() {
	m.win()
	m.state = heartbeat.StateMaster
	m.mayWorkUntil = m.leaseUntil()
}

// sentKinds returns the kinds of the packets in the output.
func (m *roleRig) sentKinds() string {
	var kinds []string
	for _, message := range m.out.Send {
		kinds = append(kinds, message.Packet.Kind.String())
	}
	return strings.Join(kinds, " ")
}

// eventTypes returns the types of the events in the output.
func (m *roleRig) eventTypes() string {
	var types []string
	for _, e := range m.out.Events {
		types = append(types, e.Type.String())
	}
	return strings.Join(types, " ")
}

// event returns the first event of the given type in the output, or the zero value.
func (m *roleRig) event(wanted EventType) Event {
	for _, e := range m.out.Events {
		if e.Type == wanted {
			return e
		}
	}
	return Event{}
}

// nameOf returns the name of a peer, or "nobody".
func (m *roleRig) nameOf(id heartbeat.InstanceID) string {
	if p := m.peer(id); p != nil {
		return p.Name
	}
	return "nobody"
}
