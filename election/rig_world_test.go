package election_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// copying tells a machine that its copy of the cache is not whole.
func (n *node) copying(yes bool) { n.step(election.LogAt{Log: pos(6, 5), Copying: yes}) }

const (
	delay   = time.Second
	retries = 5
	down    = delay * retries
	flight  = time.Millisecond // Every packet is in flight for this long.
)

// world is a network of real machines (nodes) and scripted peers (fakes). Its tests use only Step and View.
// Every packet travels as bytes. Time moves only in run.
type world struct {
	t     testing.TB
	now   time.Duration
	codec *heartbeat.Codec
	nodes []*node
	fakes []*fake
	queue []func()
	due   []time.Duration
	cut   func(from, to netip.AddrPort) bool
	steps int // how many inputs the machines have had
}

func newWorld(t testing.TB) *world {
	t.Helper()
	codec, err := heartbeat.NewCodec("test", 0)
	if err != nil {
		t.Fatal(err)
	}
	return &world{t: t, now: time.Hour, codec: codec}
}

// later queues f. Everything takes equally long, so the order stays.
func (w *world) later(f func()) {
	w.queue = append(w.queue, f)
	w.due = append(w.due, w.now+flight)
}

// run lets d pass: timers, packets in flight, heartbeats of the live fakes.
func (w *world) run(d time.Duration) {
	w.t.Helper()
	end := w.now + d
	for range 1_000_000 {
		next := end + 1
		var act func()
		earlier := func(at time.Duration, f func()) {
			if at = max(at, w.now); at < next {
				next, act = at, f
			}
		}
		if len(w.due) > 0 {
			earlier(w.due[0], func() {
				f := w.queue[0]
				w.queue, w.due = w.queue[1:], w.due[1:]
				f()
			})
		}
		for _, n := range w.nodes {
			if !n.frozen {
				earlier(n.wake, func() { n.step(election.Wake{}) })
			}
		}
		for _, f := range w.fakes {
			if f.live {
				earlier(f.next, func() {
					f.next = w.now + delay
					f.send(heartbeat.KindHeartbeat)
				})
			}
		}
		if act == nil {
			w.now = end
			return
		}
		w.now = next
		act()
	}
	w.t.Fatal("time stands still")
}

// node is a real machine. It records the packets, events and saves since the last call of clear.
type node struct {
	w       *world
	m       *election.Machine
	cfg     election.Config
	addr    netip.AddrPort
	wake    time.Duration
	guard   election.Guard
	disk    election.State
	saveSeq uint64
	seq     uint64 // of its last packet
	frozen  bool
	log     election.LogAt // the last such input
	holders election.Holders

	// The node confirms saves, copying, the stop of its work and the seal of its log at once, unless these are set.
	holdSave, holdBarrier, holdWork, holdSeal bool

	sent   []heartbeat.Packet
	to     [][]netip.AddrPort // of each of them, by unicast
	events []election.Event
	saves  int
}

func id(b byte) (i heartbeat.InstanceID) {
	for j := range i {
		i[j] = b
	}
	return i
}

func address(b byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, b}), 2710)
}

var secret = [32]byte{1, 2, 3}

func config(b byte) election.Config {
	return election.Config{
		Self: id(b), Node: heartbeat.NewNodeID("test", string('a'+rune(b%26))), Name: string('a' + rune(b%26)),
		Delay: delay, Retries: retries, Candidate: true, Votes: 1, Seed: uint64(b),
	}
}

type option func(*election.Config, *election.State)

func quorum(q uint8) option { return func(c *election.Config, _ *election.State) { c.Quorum = q } }

func signed(c *election.Config, _ *election.State) { c.Signed = true }

func witness(c *election.Config, _ *election.State) { c.Candidate = false }

func saved(s election.State) option {
	return func(_ *election.Config, t *election.State) { *t = s }
}

// node starts a machine.
func (w *world) node(b byte, options ...option) *node {
	w.t.Helper()
	n := &node{w: w, cfg: config(b), addr: address(b)}
	for _, o := range options {
		o(&n.cfg, &n.disk)
	}
	m, err := election.New(n.cfg, n.disk, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	n.m, n.wake = m, w.now
	w.nodes = append(w.nodes, n)
	return n
}

// step passes one input to the machine, and carries out its output.
func (n *node) step(in election.Input) {
	w := n.w
	if l, ok := in.(election.LogAt); ok {
		n.log = l
	}
	w.steps++
	out := n.m.CheckedStep(w.t, w.now, in)
	n.wake, n.guard = out.WakeAt, out.Guard
	if out.Holders != nil {
		n.holders = *out.Holders
	}
	for _, msg := range out.Send {
		n.seq = msg.Packet.Seq
		b, err := w.codec.Seal(nil, msg.Packet)
		if err != nil {
			w.t.Fatalf("%s cannot send %v: %v", n.cfg.Name, msg.Packet.Kind, err)
		}
		p := open(w, b)
		n.sent, n.to = append(n.sent, p), append(n.to, slices.Clone(msg.To))

		reaches := func(addr netip.AddrPort) bool {
			isAddressed := msg.Everyone || slices.Contains(msg.To, addr)
			return isAddressed && (w.cut == nil || !w.cut(n.addr, addr))
		}
		for _, o := range w.nodes {
			if o != n && reaches(o.addr) {
				w.later(func() {
					if !o.frozen {
						p := open(w, b)
						o.step(election.Received{Packet: &p, From: n.addr})
					}
				})
			}
		}
		for _, f := range w.fakes {
			if f.grants && p.Asks > 0 && reaches(f.addr) {
				w.later(func() {
					f.p.Promise = heartbeat.Sighting{
						Instance: p.Instance, Epoch: max(f.p.Promise.Epoch, p.Asks), Seq: p.Seq,
					}
					f.send(heartbeat.KindGrant)
				})
			}
		}
	}
	events := slices.Clone(out.Events)
	n.events = append(n.events, events...)
	if out.Save != nil {
		n.saves++
		n.disk, n.saveSeq = *out.Save, out.SaveSeq
		if !n.holdSave {
			n.step(election.Saved{Seq: out.SaveSeq})
		}
	}
	for _, e := range events {
		if (e.Type == election.EventLost || e.State == heartbeat.StateClaiming) && e.Cause == "" {
			w.t.Errorf("no cause is given with %q", e.Detail)
		}
		switch e.Type {
		case election.EventBarrier:
			if !n.holdBarrier {
				n.step(election.BarrierDone{Epoch: e.Epoch})
			}
		case election.EventSeal:
			if !n.holdSeal {
				n.step(election.Sealed{Log: n.log.Log, Acked: true})
			}
		case election.EventLost, election.EventStopWork:
			if !n.holdWork {
				n.step(election.WorkStopped{})
			}
		}
	}
}

func open(w *world, b []byte) heartbeat.Packet {
	var p heartbeat.Packet
	if err := w.codec.Open(b, &p); err != nil {
		w.t.Fatal(err)
	}
	return p
}

func (n *node) state() heartbeat.State { return n.m.View(n.w.now).State }

func (n *node) clear() { n.sent, n.to, n.events, n.saves = nil, nil, nil, 0 }

// kinds returns the kinds of the packets since clear, in order.
func (n *node) kinds() string {
	var list []string
	for _, p := range n.sent {
		list = append(list, p.Kind.String())
	}
	return strings.Join(list, " ")
}

// eventTypes returns the types of the events since clear, in order.
func (n *node) eventTypes() string {
	var list []string
	for _, e := range n.events {
		list = append(list, e.Type.String())
	}
	return strings.Join(list, " ")
}

// lastSent returns the last packet of a kind since clear.
func (n *node) lastSent(kind heartbeat.Kind) heartbeat.Packet {
	n.w.t.Helper()
	for _, p := range slices.Backward(n.sent) {
		if p.Kind == kind {
			return p
		}
	}
	n.w.t.Fatalf("no %v was sent, only: %s", kind, n.kinds())
	return heartbeat.Packet{}
}

// These constants name the boolean arguments of want, threeVoters and reports.
const (
	guardOpen, guardClosed          = true, false
	thirdKeepsNoCopy, allKeepCopies = true, false
	commitsLag, commitsKeepUp       = true, false
)

// sent lists kinds of packets, and emitted lists types of events. Both are in order, and separated by spaces.
type (
	sent    string
	emitted string
)

const (
	noPackets sent    = ""
	noEvents  emitted = ""
)

// want compares the state, the kinds sent and the events since clear, and the guard.
func (n *node) want(state heartbeat.State, kinds sent, events emitted, guard bool) {
	n.w.t.Helper()
	if got := n.state(); got != state {
		n.w.t.Errorf("state %v, want %v", got, state)
	}
	if got := n.kinds(); sent(got) != kinds {
		n.w.t.Errorf("sent %q, want %q", got, kinds)
	}
	if got := n.eventTypes(); emitted(got) != events {
		n.w.t.Errorf("events %q, want %q", got, events)
	}
	if got := n.guard.Open(n.w.now); got != guard {
		n.w.t.Errorf("guard open: %v, want %v", got, guard)
	}
}

// wantState ends the test unless the node is in the given state.
func (n *node) wantState(state heartbeat.State) {
	n.w.t.Helper()
	if got := n.state(); got != state {
		n.w.t.Fatalf("state %v, want %v; events %q, sent %q", got, state, n.eventTypes(), n.kinds())
	}
}

// runUntil runs the world until the node is in a state, and returns how long that took. The limit is most.
func (n *node) runUntil(state heartbeat.State, most time.Duration) time.Duration {
	n.w.t.Helper()
	start := n.w.now
	for seen := -1; n.w.now < start+most; {
		if n.w.steps != seen && n.state() == state { // only an input changes the state, and a view is costly
			return n.w.now - start
		}
		seen = n.w.steps
		n.w.run(flight)
	}
	n.w.t.Fatalf("state %v after %v, want %v; events %q", n.state(), most, state, n.eventTypes())
	return 0
}

// fake is a peer whose packets the test writes.
type fake struct {
	w      *world
	p      heartbeat.Packet // its next packet
	addr   netip.AddrPort
	live   bool              // It sends a heartbeat in each interval.
	grants bool              // It grants every request for its vote.
	deaf   bool              // It acknowledges no packet.
	too    []heartbeat.Heard // It also sends these acknowledgements.
	next   time.Duration
	heard  []heartbeat.Heard
}

// fake adds a slave that may become master. It is silent until the test calls send or sets live.
func (w *world) fake(b byte) *fake {
	f := &fake{w: w, addr: address(b), next: w.now}
	c := config(b)
	f.p = heartbeat.Packet{
		State: heartbeat.StateSlave, Flags: heartbeat.FlagCandidate | heartbeat.FlagVoter,
		Node: c.Node, Instance: c.Self, Name: c.Name, Delay: delay, Retries: retries, Votes: 1,
		ObitHash: heartbeat.ObituaryHash(c.Self, secret),
	}
	w.fakes = append(w.fakes, f)
	return f
}

// voter is a live fake of a cluster with a quorum, which grants what is asked.
func (w *world) voter(b, q byte) *fake {
	f := w.fake(b)
	f.p.Quorum, f.live, f.grants = q, true, true
	return f
}

// slave is a live fake.
func (w *world) slave(b byte) *fake {
	f := w.fake(b)
	f.live = true
	return f
}

// send sends a packet to all nodes, at once.
func (f *fake) send(kind heartbeat.Kind, changes ...func(*heartbeat.Packet)) {
	f.w.t.Helper()
	f.p.Seq++
	p := f.p
	p.Kind = kind
	f.heard = f.heard[:0]
	for _, n := range f.w.nodes {
		if n.seq > 0 && (f.w.cut == nil || !f.w.cut(n.addr, f.addr)) {
			f.heard = append(f.heard, heartbeat.Heard{Instance: n.cfg.Self.Prefix(), Seq: uint32(n.seq)})
		}
	}
	if !f.deaf {
		p.Heard = append(f.heard, f.too...)
	}
	for _, c := range changes {
		c(&p)
	}
	b, err := f.w.codec.Seal(nil, &p)
	if err != nil {
		f.w.t.Fatalf("fake %s cannot send %v: %v", p.Name, kind, err)
	}
	for _, n := range f.w.nodes {
		if !n.frozen && (f.w.cut == nil || !f.w.cut(f.addr, n.addr)) {
			p := open(f.w, b)
			n.step(election.Received{Packet: &p, From: f.addr})
		}
	}
}

// masterOfEpoch makes the fake a master of that epoch.
func (f *fake) masterOfEpoch(epoch uint64) *fake {
	f.p.State, f.p.Epoch, f.p.Asks, f.p.MaxEpoch = heartbeat.StateMaster, epoch, epoch, epoch
	return f
}

// stepDown makes the fake a slave again.
func (f *fake) stepDown() *fake {
	f.p.State, f.p.Epoch, f.p.Asks = heartbeat.StateSlave, 0, 0
	return f
}

// claimEpoch lets the fake claim the given epoch.
func (f *fake) claimEpoch(epoch uint64) *fake {
	f.p.State, f.p.Epoch, f.p.Asks = heartbeat.StateClaiming, epoch, epoch
	return f
}

func (f *fake) id() heartbeat.InstanceID { return f.p.Instance }

func (f *fake) obituary() heartbeat.Obituary {
	return heartbeat.Obituary{Instance: f.id(), Secret: secret}
}

// sees lets a packet report that its sender has received the packet seq of the master.
func sees(master *fake, seq uint64) func(*heartbeat.Packet) {
	return func(p *heartbeat.Packet) {
		p.Master = heartbeat.Sighting{Instance: master.id(), Epoch: master.p.Epoch, Seq: seq}
	}
}

// runUntilMaster runs the world until n is an established master.
func (w *world) runUntilMaster(n *node) {
	w.t.Helper()
	n.runUntil(heartbeat.StateMaster, 30*time.Second)
	w.run(3 * delay)
	n.wantState(heartbeat.StateMaster)
	n.clear()
}

// seatedAs makes a node one of the voters me, low and high, whose marks are those numbers. It has reached the record
// n, and remembers that the others have reached record 5.
func seatedAs(b byte, n uint64) option {
	return func(c *election.Config, s *election.State) {
		c.Cluster, c.Quorum, c.Commits = "test", 2, true
		*s = election.State{Reigned: 1, Mark: uint16(b), Served: true, Voters: announce.Voters{Epoch: 1, Quorum: 2}}
		s.Progress.Reached = heartbeat.LogPos{Epoch: 1, N: n}
		for i, voter := range []byte{me, low, high} {
			node := config(voter).Node
			seat := announce.Seat{Node: [4]byte(node[:4]), Mark: uint16(voter), Votes: 1}
			s.Voters.Add(seat)
			s.Progress.Voters[i].Voter = seat.Machine()
			s.Progress.Voters[i].Reached = heartbeat.LogPos{Epoch: 1, N: 5}
		}
	}
}

// masters are the nodes whose guard is open.
func (w *world) masters() (list []*node) {
	for _, n := range w.nodes {
		if !n.frozen && n.guard.Open(w.now) {
			list = append(list, n)
		}
	}
	return list
}

// onlyMaster returns the only master, and fails the test if there is not exactly one.
func (w *world) onlyMaster() *node {
	w.t.Helper()
	list := w.masters()
	if len(list) != 1 {
		for _, n := range w.nodes {
			w.t.Logf("%s: %v %s", n.cfg.Name, n.state(), n.eventTypes())
		}
		w.t.Fatalf("%d masters, want 1", len(list))
	}
	return list[0]
}

// promotions counts how often any node has started the work.
func (w *world) promotions() (count int) {
	for _, n := range w.nodes {
		count += countEvents(n, election.EventOpened)
	}
	return count
}

// mesh returns a world in which count machines start at the same time.
func mesh(t *testing.T, count int, options ...option) *world {
	w := newWorld(t)
	for i := range count {
		w.node(byte(0x30+3*i), options...)
	}
	return w
}

// pos is a position in the log.
func pos(epoch, n uint64) heartbeat.LogPos { return heartbeat.LogPos{Epoch: epoch, N: n} }

// inStep reports to a machine that its cache is synchronous, has the given log, and was surely in sync until that time.
func (n *node) inStep(log heartbeat.LogPos, until time.Duration) {
	n.step(election.LogAt{Log: log, Sync: true, SureUntil: until})
}

func promoteWait(d time.Duration) option {
	return func(c *election.Config, _ *election.State) { c.PromoteWait = d }
}

// withTraits makes a fake send the field Traits.
func withTraits(f *fake) *fake {
	f.p.Traits = announce.TraitSections
	return f
}

const (
	me, low, high = 0x50, 0x20, 0x90 // the lower id goes first among claims

	listening = heartbeat.StateListening
	slave     = heartbeat.StateSlave
	claiming  = heartbeat.StateClaiming
	opening   = heartbeat.StateOpening
	master    = heartbeat.StateMaster
	draining  = heartbeat.StateDraining
	stopping  = heartbeat.StateStopping
	fault     = heartbeat.StateFault
)

// slaveWithMaster returns a slave and its master of the epoch 7. From now on, the master sends only what the test lets
// it send. The node's packets and events are cleared.
func slaveWithMaster(t *testing.T, options ...option) (*world, *node, *fake) {
	t.Helper()
	w := newWorld(t)
	n := w.node(me, options...)
	m := w.fake(high).masterOfEpoch(7)
	m.p.Quorum = n.cfg.Quorum
	m.live = true
	w.run(down + 3*delay)
	m.live = false
	n.wantState(slave)
	n.clear()
	return w, n, m
}

// claimingNode makes a node that has just sent its first claim.
func claimingNode(t *testing.T, options ...option) (*world, *node) {
	t.Helper()
	w := newWorld(t)
	n := w.node(me, options...)
	n.runUntil(claiming, 10*time.Second)
	w.run(flight)
	n.clear()
	return w, n
}

// masterWithSlaves makes a master with two live slaves.
func masterWithSlaves(t *testing.T, options ...option) (*world, *node, *fake, *fake) {
	t.Helper()
	w := newWorld(t)
	n := w.node(me, options...)
	a, b := w.slave(low), w.slave(high)
	a.p.Quorum, b.p.Quorum = n.cfg.Quorum, n.cfg.Quorum
	a.p.Flags, b.p.Flags = heartbeat.FlagCandidate, heartbeat.FlagCandidate
	a.grants, b.grants = n.cfg.Quorum > 0, n.cfg.Quorum > 0
	w.runUntilMaster(n)
	return w, n, a, b
}

// resigns makes a packet say that m resigned in favour of successor.
func resigns(m *fake, successor heartbeat.InstanceID) func(*heartbeat.Packet) {
	return func(p *heartbeat.Packet) {
		p.Resigned = heartbeat.Resignation{Instance: m.id(), Epoch: p.MaxEpoch, Heir: successor}
	}
}

func countEvents(n *node, t election.EventType) (count int) {
	for _, e := range n.events {
		if e.Type == t {
			count++
		}
	}
	return count
}

// threeMembers returns a master and two slaves that have agreed on the voters.
func threeMembers(t *testing.T) (w *world, a, b, c *node) {
	w = newWorld(t)
	at := func(position uint16) option {
		return func(c *election.Config, _ *election.State) { c.Quorum, c.Position = 2, position }
	}
	a, b, c = w.node(1, at(1)), w.node(2, at(2)), w.node(3, at(3))
	w.runUntilMaster(a)
	return w, a, b, c
}

func countKind(n *node, kind heartbeat.Kind) (count int) {
	for _, p := range n.sent {
		if p.Kind == kind {
			count++
		}
	}
	return count
}
