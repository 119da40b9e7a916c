package electiontest

import (
	"cmp"
	"crypto/sha256"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/internal/election/rule"
)

// node is one instance: its process, its clock, its disk, its workload.
type node struct {
	s    *sim
	i    int
	spec Node

	newName   string // replaces the name of the spec; "" = the node was not renamed
	container bool   // it got newName as a container that was made anew on its volume

	up      bool
	boot    int // how often it was started
	machine *election.Machine
	id      heartbeat.InstanceID
	secret  [32]byte
	wake    time.Duration // when the machine wants to be woken, true time
	wakeAt  time.Duration // when the one wake-up in the queue comes; 0 = none
	wakeSeq uint64        // and its number
	guard   election.Guard
	epoch   uint64 // of the last opening or re-epoch
	ownTerm uint64 // the epoch of the last term that it has won
	state   heartbeat.State

	// The clock: local = base + (true − since)·rate while it runs.
	base  time.Duration
	since time.Duration
	rate  float64

	frozen  bool
	stopped bool          // its clock and its work too
	asleep  bool          // what is sent to it is lost
	warped  time.Duration // until when its clock's stop may be felt
	thawN   uint64
	packets []func() // what came while it was frozen, read first when it thaws
	backlog []func() // timers and answers of that time

	disk      election.State
	progress  election.Progress // on the disk too
	dir       directory
	members   election.Members
	wiped     bool  // it has lost the disk with which it was set up
	copied    bool  // the disk has been a copy of another one, or of an image
	image     *node // the disk as of the last snapshot
	diskSeq   uint64
	diskAt    time.Duration // when it was written
	diskBad   bool
	lost      bool // starts without the state that it had, or that another one of its name had
	diskSlow  time.Duration
	diskFree  time.Duration // when the last slow save ends
	sendBad   bool
	unplugged bool
	askedAt   time.Duration // since when its packets have asked for its master

	working bool          // its workload runs
	drains  bool          // and was told to stop in its own time
	workRun uint64        // numbers the orders to end it
	killAt  time.Duration // when the keeper kills it, local time
	looksAt time.Duration // when the keeper looks at the clock, true time; 0 = never
	lookSeq uint64
	startAt time.Duration
	claim   claimSeen
	diedAt  time.Duration // true time of the end of its process
	c       copyOf
	kept    volume

	pending *pendingHandover // It is nil unless a handover waits.

	asker    *asker // of the witness, if there is one
	register string // the witness's that it has saved
	oldStore *store // the store that its settings still name, after the others have got a new one

	// What the checker notes.
	opened   bool          // in the running step
	openedAt time.Duration // when its work last began
	beatAt   time.Duration // when it last sent as a master
	closedAt time.Duration // since when it works with its guard closed; 0 = it does not
	thawedAt time.Duration
	held     bool             // drained, or sick
	seat     announce.Machine // as its last packet had it
	list     announce.Version // of the voters in its last packet

	startedWith election.State // the stored state at the last start
}

func newNode(s *sim, i int, spec Node) *node {
	n := &node{s: s, i: i, spec: spec, rate: 1}
	if s.net.Drift > 0 {
		n.rate = 1 + (2*s.rng.Float64()-1)*s.net.Drift
	}
	n.base = time.Duration(s.rng.Int64N(int64(time.Hour)))
	return n
}

func (n *node) local() time.Duration {
	if n.stopped {
		return n.base
	}
	return n.base + time.Duration(float64(n.s.now-n.since)*n.rate)
}

// trueToLocal is what the local clock showed at a time.
func (n *node) trueToLocal(t time.Duration) time.Duration {
	return n.local() - time.Duration(float64(n.s.now-t)*n.rate)
}

// trueTime is when the local clock will show t.
func (n *node) trueTime(t time.Duration) time.Duration {
	d := time.Duration(float64(t-n.base)/n.rate) + time.Nanosecond
	return max(n.s.now, n.since+d)
}

func (n *node) start() {
	if n.up {
		return
	}
	s := n.s
	n.boot++
	s.chk.lossy = s.chk.lossy || n.disk.MaxEpoch < n.epoch // without a quorum it reigned, and that was not stored
	if n.boot > 1 && s.sc.Lacks&LackMemory != 0 {
		n.disk, n.kept, n.dir = election.State{}, volume{}, directory{}
	}
	if !n.lost {
		n.inherit()
	}
	n.lost = false
	n.up, n.frozen, n.asleep = true, false, false
	n.wakeAt = 0
	n.packets, n.backlog = nil, nil
	n.diskSeq, n.diskFree = 0, 0
	n.id = instanceID(s.sc.Seed, n.i, n.boot)
	n.secret = sha256.Sum256(n.id[:])
	n.guard, n.state = election.Guard{}, 0
	n.startAt, n.epoch, n.claim = s.now, 0, claimSeen{}
	n.warped = 0
	s.chk.starts(n)
	name := n.name()
	former := n.openDirectory()
	iso := election.IsolationAuto
	if n.spec.Continue {
		iso = election.IsolationContinue
	}
	cfg := election.Config{
		Self: n.id, Node: heartbeat.NewNodeID("sim", n.dir.id), Name: name, Cluster: "sim",
		Generation: s.generation,
		Delay:      n.delay(), Retries: cmp.Or(n.spec.Retries, s.sc.Retries), Position: uint16(n.spec.Position),
		Candidate: !n.spec.Witness, Quorum: uint8(max(0, cmp.Or(n.spec.Quorum, s.sc.Quorum))), Votes: uint8(n.spec.Votes),
		Isolation: iso, Signed: s.sc.Key, ObitHash: heartbeat.ObituaryHash(n.id, n.secret),
		Seed: s.sc.Seed ^ uint64(n.i)<<32 ^ uint64(n.boot), Off: s.sc.Off,
		Command: n.spec.Command, Loopback: s.sc.Loopback, PromoteWait: s.sc.PromoteWait, AloneWait: s.sc.Alone,
		HandoverWait: s.down() * 21 / 20, // longer than an embargo
		Kept:         s.keeps(), Store: s.store != nil,
		Founding: n.founding(), Members: n.members,
		HasJobs: s.sc.Jobs > 0,
	}
	for name := range strings.SplitSeq(n.spec.Voters, ",") {
		if name != "" {
			cfg.Voters = append(cfg.Voters, heartbeat.NewNodeID("sim", name))
		}
	}
	if n.spec.NoList {
		cfg.Off |= rule.Agreed | rule.First
	}
	if s.caches() {
		cfg.Cache = addr(n.i)
		cfg.Commits = n.commits()
		n.cacheStarts()
	}
	n.startedWith = n.disk
	saved := n.disk
	saved.Progress, saved.Former = n.progress, former
	if saved.Reigned > 0 { // the history is lost with the disk
		saved.OwnTerm = n.ownTerm
	}
	saved.Maintenance.Left = max(0, saved.Maintenance.Left-(s.now-n.diskAt))
	m, err := election.New(cfg, saved, n.local())
	if err != nil {
		panic(err) // a scenario that cannot be
	}
	n.machine = m
	if s.store != nil {
		n.asker = newAsker(n, &cfg)
	}
	s.logf("%s starts as %v", n.spec.Name, n.id)
	if n.unplugged {
		n.step(election.Carrier{Up: false})
	}
	if cfg.Founding == election.FoundWithAll {
		n.step(n.founders())
	}
	n.step(election.Wake{})
}

// die ends the process and its work at once.
func (n *node) die() {
	if !n.up {
		return
	}
	n.s.logf("%s dies", n.spec.Name)
	n.s.chk.crashed(n)
	n.up, n.frozen, n.asleep = false, false, false
	n.diedAt = n.s.now
	n.hangUp()
	n.guard = election.Guard{}
	n.state = 0
	n.workRun++
	n.workEnds()
	if n.stopped {
		n.stopped = false
		n.since = n.s.now
		n.warped = n.s.now + n.down()
	}
}

// run does f now, or, if the process is frozen, when it runs again.
func (n *node) run(f func()) {
	if n.up {
		if n.frozen {
			n.backlog = append(n.backlog, f)
			return
		}
		f()
	}
}

// pause keeps the process from running for d. With "freeze" its clock and its
// work stand still too, as in a virtual machine that is paused; with "sleep"
// what is sent to it is lost.
func (n *node) pause(d time.Duration, how string) {
	if !n.up || n.frozen {
		return
	}
	n.s.logf("%s: %s for %v", n.spec.Name, how, d)
	n.frozen = true
	n.s.chk.paused(n)
	switch how {
	case "freeze":
		n.base = n.local()
		n.stopped = true
	case "sleep":
		n.asleep = true
	}
	n.thawN++
	n.s.push(item{at: n.s.now + d, kind: itemResume, node: n.i, n: n.thawN})
}

func (n *node) thaw(turn uint64) {
	if !n.up || !n.frozen || n.thawN != turn {
		return
	}
	n.s.logf("%s thaws", n.spec.Name)
	n.frozen, n.asleep = false, false
	if n.stopped {
		n.stopped = false
		n.since = n.s.now
		n.warped = n.s.now + n.down()
		if n.working && n.s.sc.Lacks&LackKeeper == 0 {
			n.looksAt = 0
			n.keeperWaits()
		}
	}
	n.s.chk.thawed(n)
	boot := n.boot
	late := append(n.packets, n.backlog...)
	n.packets, n.backlog = nil, nil
	for _, f := range late {
		if n.up && n.boot == boot {
			f()
		}
	}
	if n.up && n.boot == boot {
		n.step(election.Wake{})
	}
}

// arrive takes a datagram from the network.
func (n *node) arrive(it item) {
	switch {
	case !n.up || n.asleep:
		n.s.done(it.data)
	case n.frozen:
		n.packets = append(n.packets, func() { n.read(it) })
	default:
		n.read(it)
	}
}

func (n *node) read(it item) {
	defer n.s.done(it.data)
	if !it.data.opened {
		if err := n.s.codec.Open(it.data.b, &it.data.pkt); err != nil {
			n.s.violate("wire", "%v", err)
			return
		}
		it.data.opened = true
	}
	n.step(election.Received{Packet: n.asReadByRelease(&it.data.pkt), From: addr(it.from)})
}

// step tells the machine what happened, and before that where the log stands.
func (n *node) step(in election.Input) {
	if n.s.caches() {
		if at := n.logAt(); at != n.c.told {
			n.c.told = at
			n.perform(at)
		}
		if !n.up {
			return
		}
	}
	n.perform(in)
}

// perform runs the machine and does what its output says: save, send, tell.
func (n *node) perform(in election.Input) {
	s := n.s
	out := n.machine.Step(n.local(), in)
	if out.Save != nil {
		d := s.diskTime()/5 + s.upTo(s.diskTime()*4/5)
		if n.diskSlow > 0 {
			d = n.slowSave() - s.now
		}
		s.push(item{at: s.now + d, kind: itemStored, node: n.i, boot: n.boot, n: out.SaveSeq, state: out.Save})
	}
	if out.Progress != nil {
		n.saveProgress(*out.Progress)
	}
	if out.Holders != nil {
		n.setHolders(*out.Holders)
	}
	var failed []uint64
	for i := range out.Send {
		if !n.transmit(&out.Send[i]) {
			failed = append(failed, out.Send[i].Packet.Seq)
		}
	}
	guard, wake := out.Guard, out.WakeAt
	for _, e := range out.Events { // nothing that these do steps this machine
		s.hash.add(uint64(e.Type)<<32 | uint64(n.i))
		s.rep.Events[e.Type]++
		if s.trace {
			s.logf("%s %v %v %s %s", n.spec.Name, e.Type, e.State, e.Name, e.Detail)
		}
		n.checkOldCopy(e)
		n.followHandover(e)
		n.do(e)
	}
	if n.up {
		n.setGuard(guard)
		n.wakeUp(n.trueTime(wake))
	}
	for _, seq := range failed {
		n.step(election.SendFailed{Seq: seq})
	}
}

// wakeUp has the machine woken at that time. There is one wake-up in the queue
// for each node; if it comes too early it is put off.
func (n *node) wakeUp(at time.Duration) {
	n.wake = at
	if n.wakeAt == 0 || at < n.wakeAt {
		n.wakeAt = at
		n.wakeSeq++
		n.s.push(item{at: at, kind: itemWake, node: n.i, boot: n.boot, n: n.wakeSeq})
	}
}

func (n *node) wakes(it item) {
	if n.boot != it.boot || n.wakeSeq != it.n || !n.up {
		return
	}
	n.wakeAt = 0
	if n.wake > n.s.now {
		n.wakeUp(n.wake)
		return
	}
	n.run(func() { n.step(election.Wake{}) })
}

func (n *node) transmit(msg *election.Message) bool {
	s := n.s
	p := msg.Packet
	n.applyRelease(p)
	n.state = p.State
	s.chk.sent(n, p)
	if n.asker != nil && msg.Everyone {
		n.asker.sent(p)
	}
	s.hash.add(uint64(s.now) ^ uint64(p.Kind)<<56 ^ p.Seq)
	if s.trace && p.Kind != heartbeat.KindHeartbeat {
		s.logf("%s sends %v epoch %d asks %d promise %d", n.spec.Name, p.Kind, p.Epoch, p.Asks, p.Promise.Epoch)
	}
	if n.sendBad {
		return n.asker != nil && msg.Everyone && n.asker.v.Err() == nil // the store is a path too
	}
	d := s.datagram()
	d.refs, d.opened = 1, false
	defer s.done(d)
	var err error
	if d.b, err = s.codec.Seal(d.b[:0], p); err != nil {
		s.violate("wire", "%s cannot send %v: %v", n.spec.Name, p.Kind, err)
		return true
	}
	if msg.Everyone && !s.net.Unicast {
		for j := range s.nodes {
			if j != n.i {
				s.transmit(n.i, j, d, max(0, -s.net.skew))
			}
		}
	}
	for _, a := range msg.To {
		if j := nodeAt(a); j != n.i {
			s.transmit(n.i, j, d, max(0, s.net.skew))
		}
	}
	return true
}

// do performs what an event asks for.
func (n *node) do(e election.Event) {
	s := n.s
	later := func(most time.Duration, in election.Input) {
		s.push(item{at: s.now + s.upTo(most), kind: itemInput, node: n.i, boot: n.boot, input: in})
	}
	if s.caches() {
		n.cacheDoes(e)
	}
	switch e.Type {
	case election.EventBarrier:
		n.ownTerm = e.Epoch
		if !s.caches() {
			later(s.sc.Barrier, election.BarrierDone{Epoch: e.Epoch})
		}
	case election.EventSeal:
		if !s.caches() {
			later(0, election.Sealed{Acked: true})
		}
	case election.EventOpened:
		n.working = true
		n.workRun++
		n.epoch, n.drains = e.Epoch, false
		s.chk.opened(n, e.Epoch)
	case election.EventEpoch:
		n.epoch, n.ownTerm = e.Epoch, e.Epoch
		s.chk.newEpoch(n, e.Epoch)
	case election.EventUnsupported:
		n.checkRefusal()
	case election.EventMaintenance:
		n.claim.at = 0 // an order ended it, or lets it begin
	case election.EventStopWork:
		n.drains = true
		s.endWork(n, s.sc.WorkEnd)
	case election.EventLost:
		n.drains = false
		s.endWork(n, s.down()/5)
	case election.EventStopped:
		n.unload()
		n.up = false
		n.diedAt = n.s.now
		n.hangUp()
		n.guard = election.Guard{}
		n.workEnds()
		s.chk.left(n)
	}
}

// upTo is a random duration in [0, most).
func (s *sim) upTo(most time.Duration) time.Duration {
	if most <= 0 {
		return 0
	}
	return time.Duration(s.rng.Int64N(int64(most)))
}

// acts reports whether the node's work runs at this moment.
func (n *node) acts() bool { return n.working && !n.stopped }

func (n *node) delay() time.Duration { return cmp.Or(n.spec.Delay, n.s.sc.Delay) }

// down is the node's own delay × retries.
func (n *node) down() time.Duration {
	return n.delay() * time.Duration(cmp.Or(n.spec.Retries, n.s.sc.Retries))
}

// down is delay × retries.
func (s *sim) down() time.Duration { return s.sc.Delay * time.Duration(s.sc.Retries) }

// find resolves a target of an action.
func (s *sim) find(name string) []*node {
	switch name {
	case "all":
		return s.nodes
	case "master", "slave":
		var master *node
		for _, n := range s.nodes {
			if n.up && n.working {
				master = n
			}
		}
		if name == "master" && master != nil {
			return []*node{master}
		}
		for _, n := range s.nodes {
			if n.up && n != master {
				return []*node{n}
			}
		}
		return nil
	}
	var list []*node
	for part := range strings.SplitSeq(name, ",") {
		for _, n := range s.nodes {
			if n.spec.Name == part {
				list = append(list, n)
			}
		}
	}
	return list
}
