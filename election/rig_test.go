package election

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// These are the time limits of a rig. A master's lease lasts 4 s.
const (
	rigDelay   = time.Second
	rigDown    = 5 * rigDelay
	rigBackoff = 3 * rigDelay
)

// rigNow is the time at which the test of a preset begins.
const rigNow = time.Hour

const quorumRigEpoch = 5

// rig is the machine of the instance a, in a state that a test arranges by hand.
//
// The presets are slaveRig, logRig and quorumRig. In each of them, a is a slave that has run for long, has no master,
// and is in contact with the slaves b and c. Tests that need only Step and View use a world instead.
type rig struct {
	*Machine
	t *testing.T

	b, c   *peer
	d      *peer // d is a further peer, or the one that the test is about.
	master *peer // master is the peer that was last passed to follow.

	// packet is the packet that arrives in the test, and from is its source address.
	packet heartbeat.Packet
	from   netip.AddrPort

	lastTerm  uint64 // lastTerm is the epoch of the last term before the test.
	template  peer   // template has the fields in which the peers of the presets differ.
	processes byte   // processes counts the processes of peers that the test has made.
}

// slaveRig has no quorum and no records, and has just sent a heartbeat. The last term had the epoch 7. The id of this
// instance is greater than that of b, and less than that of c.
func slaveRig(t *testing.T) *rig {
	t.Helper()
	r := bootedRig(t)
	r.settle()

	r.sendEverywhere(heartbeat.KindHeartbeat)
	r.heartbeats.next = r.now + rigDelay
	r.clearOutput()
	return r
}

// logRig has no quorum, and has just lost its master. The last term had the epoch 5, and all logs end at its record 10.
// This instance has the lowest id. The peers announce no traits, like the first release.
func logRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, rigConfig(), State{MaxEpoch: 5, Reigned: 5, Mark: 1}, time.Minute)
	r.log = rigRecord(10)
	r.template.Packet = heartbeat.Packet{Flags: heartbeat.FlagVoter, Mark: 1, Log: r.log}
	r.settle()

	r.noMasterSince = r.now
	r.heartbeats.next = r.now + rigDelay
	return r
}

// quorumRig has a quorum of 2, and no records. The last term had the epoch 5. All three instances have stored version
// 5.3 of the list of voters, in which each has one vote and the mark 1. This instance has the lowest id.
func quorumRig(t *testing.T) *rig {
	t.Helper()
	cfg := rigConfig()
	cfg.Quorum = 2
	saved := State{
		MaxEpoch: quorumRigEpoch,
		Reigned:  quorumRigEpoch,
		Granted:  quorumRigEpoch,
		Voters:   votersNamed(2, "abc"),
		Mark:     1,
		Served:   true,
		Since:    heartbeat.Version{Epoch: 1},
	}
	r := newRig(t, cfg, saved, time.Minute)

	// A further peer has long been in contact too, but has never been a voter.
	r.template = peer{firstHeardAt: r.startedAt, packetCount: 100}
	r.template.Packet = heartbeat.Packet{
		Flags:     heartbeat.FlagVoter,
		Traits:    heartbeat.TraitTold | heartbeat.TraitVoters,
		Seq:       1,
		Quorum:    2,
		Votes:     1,
		Wish:      1,
		Mark:      1,
		Seniority: heartbeat.Seniority{Sent: true},
	}
	r.settle()

	r.sentAgo(0)
	r.b.Seniority = r.self().Seniority
	r.c.Seniority = r.self().Seniority
	return r
}

// bootedRig is a slaveRig at its start, when the clock was at 0. It has no peers, and has not sent a packet.
func bootedRig(t *testing.T) *rig {
	t.Helper()
	cfg := rigConfig()
	cfg.Self = heartbeat.InstanceID{'b', 0xff}

	r := newRig(t, cfg, State{MaxEpoch: 7, Reigned: 7}, 0)
	r.template.Packet = heartbeat.Packet{Traits: heartbeat.TraitTold, Seq: 10, Votes: 1}
	return r
}

// followingRig is a slaveRig that has just received a heartbeat from its master c.
func followingRig(t *testing.T) *rig {
	t.Helper()
	r := slaveRig(t)
	r.follow(r.c)
	r.clearOutput()
	return r
}

// claimingRig is a followingRig that has just announced a claim of the given kind against its master.
func claimingRig(t *testing.T, kind claimKind) *rig {
	t.Helper()
	r := followingRig(t)
	if kind == claimAfterRefusal {
		r.handleRefusedConnection(r.master.Instance)
	}

	r.campaign(kind)
	r.clearOutput()
	return r
}

// masterRig is a slaveRig that has become master, and has just renewed its lease.
func masterRig(t *testing.T) *rig {
	t.Helper()
	r := slaveRig(t)
	r.lead()
	return r
}

func rigConfig() Config {
	return Config{
		Self:      heartbeat.InstanceID{'a'},
		Node:      heartbeat.NewNodeID("test", "a"),
		Name:      "a",
		Cluster:   "test",
		Delay:     rigDelay,
		Retries:   int(rigDown / rigDelay),
		Candidate: true,
		Votes:     1,
	}
}

func newRig(t *testing.T, cfg Config, saved State, startedAt time.Duration) *rig {
	t.Helper()
	m, err := New(cfg, saved, startedAt)
	if err != nil {
		t.Fatal(err)
	}
	return &rig{Machine: m, t: t, lastTerm: saved.Reigned}
}

// settle turns a machine that has just started into a slave that is in contact with b and c.
func (r *rig) settle() {
	r.pass(rigNow - r.now)
	r.state = heartbeat.StateSlave
	r.b = r.add("b")
	r.c = r.add("c")
}

// pass advances the clock. No timer fires, and the process does not count as stalled.
func (r *rig) pass(d time.Duration) {
	r.now += d
	r.wakeAt = r.now
}

// rigCase is one variation of a test's situation, with the outcome that it must have.
type rigCase[T comparable] struct {
	name string
	want T
	vary func(*rig)
}

func (c rigCase[T]) check(t *testing.T, what string, got T) {
	t.Helper()
	if got != c.want {
		t.Errorf("%s = %+v, want %+v", what, got, c.want)
	}
}

// unchanged is the variation that changes nothing.
func unchanged(*rig) {}

// withoutRule switches a rule of the protocol off, as the simulator does with Config.Off.
func withoutRule(rule Rules) func(*rig) { return func(r *rig) { r.cfg.Off |= rule } }

func withState(s heartbeat.State) func(*rig) { return func(r *rig) { r.state = s } }

func withTimePassed(d time.Duration) func(*rig) { return func(r *rig) { r.pass(d) } }

// withAll combines several variations.
func withAll(variations ...func(*rig)) func(*rig) {
	return func(r *rig) {
		for _, vary := range variations {
			vary(r)
		}
	}
}

func (r *rig) clearOutput() { r.out = Output{} }

// broadcast sends a packet to everyone, and returns it with its recipients.
func (r *rig) broadcast(kind heartbeat.Kind) Message {
	r.sendEverywhere(kind)
	return r.out.Send[len(r.out.Send)-1]
}

func (r *rig) nextHeartbeat() *heartbeat.Packet {
	return r.broadcast(heartbeat.KindHeartbeat).Packet
}

// hasSent reports whether the output has a packet of the given kind that goes to p by unicast.
func (r *rig) hasSent(kind heartbeat.Kind, p *peer) bool {
	return slices.ContainsFunc(r.out.Send, func(msg Message) bool {
		return msg.Packet.Kind == kind && slices.Contains(msg.To, p.addr)
	})
}

// sentKinds returns the kinds of the packets in the output.
func (r *rig) sentKinds() string {
	var kinds []string
	for _, message := range r.out.Send {
		kinds = append(kinds, message.Packet.Kind.String())
	}
	return strings.Join(kinds, " ")
}

// lastKindSent returns the kind of the last packet that this instance has sent, or 0 if it has sent none.
func (r *rig) lastKindSent() heartbeat.Kind {
	if len(r.out.Send) == 0 {
		return 0
	}
	return r.out.Send[len(r.out.Send)-1].Packet.Kind
}

// event returns the first event of the given type in the output, or the zero value.
func (r *rig) event(wanted EventType) Event {
	for _, e := range r.out.Events {
		if e.Type == wanted {
			return e
		}
	}
	return Event{}
}

// eventCount returns how many events of the given type the output has.
func (r *rig) eventCount(eventType EventType) (count int) {
	for _, e := range r.out.Events {
		if e.Type == eventType {
			count++
		}
	}
	return count
}

func (r *rig) hasEmitted(eventType EventType) bool { return r.eventCount(eventType) > 0 }

// eventTypes returns the types of the events in the output.
func (r *rig) eventTypes() string {
	var types []string
	for _, e := range r.out.Events {
		types = append(types, e.Type.String())
	}
	return strings.Join(types, " ")
}

// nameOf returns the name of a peer, or "nobody".
func (r *rig) nameOf(id heartbeat.InstanceID) string {
	if p := r.peer(id); p != nil {
		return p.Name
	}
	return "nobody"
}

// factList collects the names of the facts that are true after a test's action.
type factList []string

func (f *factList) add(name string, isTrue bool) {
	if isTrue {
		*f = append(*f, name)
	}
}

func (f *factList) String() string { return strings.Join(*f, ", ") }
