package election

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// These are the time limits of a rig. A master's lease lasts 4 s.
const (
	rigDelay       = time.Second
	rigPeerTimeout = 5 * rigDelay
	rigBackoff     = 3 * rigDelay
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

	// incoming is the packet that arrives in the test, and incomingFrom is its source address.
	incoming     heartbeat.Packet
	incomingFrom netip.AddrPort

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
// This instance has the lowest id.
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
		Since:    announce.Version{Epoch: 1},
	}
	r := newRig(t, cfg, saved, time.Minute)

	// A further peer has long been in contact too, but has never been a voter.
	r.template = peer{firstHeardAt: r.startedAt, packetCount: 100}
	r.template.Packet = heartbeat.Packet{
		Flags:     heartbeat.FlagVoter,
		Traits:    announce.TraitVoters,
		Seq:       1,
		Quorum:    2,
		Votes:     1,
		Wish:      1,
		Mark:      1,
		Seniority: announce.Seniority{Sent: true},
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
	r.template.Packet = heartbeat.Packet{Traits: announce.TraitSections, Seq: 10, Votes: 1}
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
		Retries:   int(rigPeerTimeout / rigDelay),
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
func withoutRule(off rule.Set) func(*rig) { return func(r *rig) { r.cfg.Off |= off } }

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

// follow makes p the master of the last term, and this instance its slave.
func (r *rig) follow(p *peer) {
	p.State = heartbeat.StateMaster
	p.Epoch = r.lastTerm
	if r.cfg.Quorum > 0 {
		p.Asks = r.lastTerm
	}

	r.master = p
	r.followMaster(p)
}

// withEndedTerm ends the term of the followed master.
func withEndedTerm(r *rig) { r.followed.termEnded = true }

// seeResignationFor lets the master b resign at the given record, and name the successor.
func (r *rig) seeResignationFor(successor heartbeat.InstanceID, record heartbeat.LogPos) {
	r.follow(r.b)
	r.b.State = heartbeat.StateSlave
	resigned := heartbeat.Resignation{Instance: r.b.Instance, Epoch: 5, Heir: successor, Log: record}
	r.handleResignation(&resigned, CauseSwitchover)
}

// resignFor lets the master c resign and name the given successor.
func (r *rig) resignFor(successor heartbeat.InstanceID) {
	r.follow(r.c)
	r.c.State = heartbeat.StateSlave
	r.followed.termEnded = true
	r.noMasterSince = r.now
	r.resignation.Resignation = heartbeat.Resignation{Instance: r.c.Instance, Epoch: quorumRigEpoch, Heir: successor}
}

// seeStepDown lets the master b become a slave without a resignation.
func (r *rig) seeStepDown() {
	r.follow(r.b)
	r.b.State = heartbeat.StateSlave
	r.handleNonMasterPacket(r.b, &r.b.Packet)
}

// seeDeath lets the master b die, and delivers the proof.
func (r *rig) seeDeath() {
	r.follow(r.b)
	r.handleDeath(obituaryOf(r.b), r.now)
}

// seeRefusal lets the host of the master b refuse a connection.
func (r *rig) seeRefusal() {
	r.follow(r.b)
	r.handleRefusedConnection(r.b.Instance)
}

// beginEmbargo makes this instance one that has just started, and does not vote for a new master yet.
func (r *rig) beginEmbargo() { r.noVotingUntil = r.now + time.Second }

// storeState completes all saves that were requested.
func (r *rig) storeState() {
	r.disk.dirty = false
	r.disk.saveSeq++
	r.handleSaved(r.disk.saveSeq)
}

// campaign starts a claim, and stores its epoch.
func (r *rig) campaign(kind claimKind) {
	r.startClaim(kind)
	r.storeState()
}

// announceOwnClaim lets this instance claim the next epoch. The claim is stored and sent.
func (r *rig) announceOwnClaim() {
	r.state = heartbeat.StateClaiming
	r.claim = claim{
		epoch:        r.nextEpoch(),
		previousVote: storedVote{epoch: r.disk.Granted},
		stored:       true,
		firstSeq:     r.sentAgo(0),
		announcedAt:  r.now,
	}
	r.disk.Granted = r.claim.epoch
	r.disk.GrantedTo = r.cfg.Self
	r.renewOwnPromise()
}

// claimByForce lets this instance claim on an operator's order.
func (r *rig) claimByForce() {
	r.announceOwnClaim()
	r.claim.kind = claimForced
}

// sentAgo records a packet that this instance sent the given time ago, and returns its sequence number.
func (r *rig) sentAgo(ago time.Duration) uint64 {
	r.lastSentSeq++
	r.sentPackets[r.lastSentSeq] = sentPacket{seq: r.lastSentSeq, at: r.now - ago, toEveryone: true}
	return r.lastSentSeq
}

// grant lets p vote for this instance's term or claim, in answer to a packet that was sent the given time ago.
func (r *rig) grant(p *peer, ago time.Duration) {
	p.votedOnSeq = r.sentAgo(ago)
	p.voteEpoch = r.epoch()
	p.Promise = heartbeat.Sighting{Instance: r.cfg.Self, Epoch: p.voteEpoch, Seq: p.votedOnSeq}
}

// collectVotes sends a heartbeat, which all peers answer with their votes.
func (r *rig) collectVotes() {
	r.sendEverywhere(heartbeat.KindHeartbeat)
	for _, p := range r.peers {
		p.votedOnSeq = r.lastSentSeq
		p.voteEpoch = r.epoch()
	}
}

// win makes this instance the master of the latest epoch, with its own vote and fresh votes of the given peers. Its
// work has not started.
func (r *rig) win(voters ...*peer) {
	r.state = heartbeat.StateOpening
	r.noMasterSince = 0
	r.term = term{epoch: r.disk.Reigned, firstSeq: r.sentAgo(0)}
	r.term.logCatchUp = logCatchUp{wonAt: r.now, logLastGrewAt: r.now, logEndAtLastGrowth: r.log}

	r.renewOwnPromise()
	for _, p := range voters {
		r.grant(p, 0)
	}
}

// lead is like win, but the work has started.
func (r *rig) lead(voters ...*peer) {
	r.win(voters...)
	r.state = heartbeat.StateMaster
	r.mayWorkUntil = r.leaseUntil()
}

func (r *rig) winWithAllVotes() { r.win(r.peers...) }

func (r *rig) leadWithAllVotes() { r.lead(r.peers...) }

// leadByForce makes this instance a master that an operator has forced.
func (r *rig) leadByForce(voters ...*peer) {
	r.lead(voters...)
	r.term.forced = true
}

// leadRestoredWithDatabase makes this instance the master of a restored cluster by the vote of the database d. The
// other machines of that cluster are silent. The old machine x has a database on its list too.
func (r *rig) leadRestoredWithDatabase() {
	r.restoreAndMeetOldMachine()
	r.silence(r.b, r.c)
	r.d = r.addDatabase()
	r.voters.Seats[2] = r.d.seat()
	r.incoming.Voters.Seats[2] = r.d.seat()
	r.lead(r.d)
}

// leadWithCommits makes this instance a master that commits by a quorum, and has published its holders.
func (r *rig) leadWithCommits() {
	r.useCommits()
	r.leadWithAllVotes()
	r.publishHolders()
}

// orderSwitchover makes this instance a master that has asked b to take over, and may wait a minute for it.
func (r *rig) orderSwitchover() {
	r.cfg.HandoverWait = time.Minute
	r.leadWithAllVotes()
	r.orderHandover(Handover{To: r.b.Instance, Cause: CauseSwitchover})
}

// stopWithOnlyWholeCopy stops this instance while both peers are still copying the cache.
func (r *rig) stopWithOnlyWholeCopy() {
	r.cfg.HandoverWait = time.Minute
	r.b.Flags |= heartbeat.FlagCopying
	r.c.Flags |= heartbeat.FlagCopying
	r.beginStop(CauseStop)
}

// leadWithSpare makes this instance a master that wants to replace the silent voter c by the spare d.
func (r *rig) leadWithSpare() {
	r.offerSpare()
	r.lead(r.b, r.d)
}

// CheckedStep is Step for the rig and the world. It fails the test if the step changes the state that has to survive a
// restart, such as the vote or the latest term, and requests no save.
func (m *Machine) CheckedStep(t testing.TB, now time.Duration, in Input) Output {
	want := m.disk.State
	voteBeforeClaim := m.lastCountableVote()

	out := m.Step(now, in)
	if out.Save != nil {
		return out
	}
	got := m.disk.State

	// A claim that is withdrawn before it was sent takes its vote back only in memory. The stored vote has a greater
	// epoch, so a restarted instance merely refuses more claims.
	if (storedVote{got.Granted, got.GrantedTo}) == voteBeforeClaim {
		want.Granted, want.GrantedTo = got.Granted, got.GrantedTo
	}

	if got != want {
		t.Errorf("the input %T has changed the state, and requested no save\nfrom %+v\nto   %+v", in, want, got)
	}
	return out
}

// Step lets the tests of the rig check the invariant of CheckedStep too.
func (r *rig) Step(now time.Duration, in Input) Output { return r.CheckedStep(r.t, now, in) }
