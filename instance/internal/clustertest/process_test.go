package clustertest

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/workflows"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/replica"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
	"github.com/interlok-ha/interlok-ha/test/failovertest"
)

// machine is a computer with its disk.
type machine struct {
	name   string
	addr   netip.Addr
	starts int
	votes  *failovertest.Disk // has the election's state
	// process is the running instance, or nil.
	process *process
	// isUnplugged says that the machine reaches no receiver, and that no caller reaches it.
	isUnplugged bool
	// isBlind says that another machine may have done work of which this one knows nothing; see gap.
	isBlind bool
	// interruptedAt has the times at which its work has ended at once.
	interruptedAt []time.Duration
}

// process is one instance with its service, wired as package instance does it.
type process struct {
	*cluster
	machine *machine
	id      heartbeat.InstanceID
	secret  [32]byte
	// lastList is the note that the process leaves for its keeper.
	lastList atomic.Pointer[cache.Pos]

	// ctx ends with the process, and leads the calls of package flow to its engine.
	ctx   context.Context
	end   context.CancelFunc
	leave context.CancelFunc // begins a planned stop

	cache   *cache.Cache
	entries *cache.Named
	manager *failover.Manager
	mirror  *mirror.Mirror
	ledger  *ledger.Ledger
	engine  *workflows.Engine
	host    *flow.Host
	service
	children map[string][]string // has the keys of the children by their parents, for the verdict

	// Only the election's goroutine uses these fields, which belong to the present term.
	stopWork, endTerm context.CancelFunc
	served            chan struct{}

	// The cluster's mutex guards these fields.
	isServing bool
	thawed    chan struct{} // is closed at the end of a pause; nil if there is none
}

// cacheDir returns the folder of the machine's last process. Each has its own, so that a killed one changes nothing.
func (c *cluster) cacheDir(m *machine) string {
	return filepath.Join(c.dir, fmt.Sprint(m.name, m.starts))
}

func (c *cluster) must(err error) {
	if err != nil {
		panic(err)
	}
}

// start starts an instance on a machine that has none.
func (c *cluster) start(m *machine) {
	c.fabric.Kill(m.name) // This ends the keeper of the previous process.
	c.fabric.On(m.name)
	if m.votes == nil {
		m.votes = &failovertest.Disk{}
	}

	p := &process{cluster: c, machine: m}
	p.id = heartbeat.InstanceID{byte(c.rng.Uint32()), byte(m.starts), m.name[0]}
	p.secret = [32]byte{1, p.id[0]}
	p.lastList.Store(new(cache.Pos))
	network := c.fabric.Host(m.name)
	heartbeats := p.openHeartbeats(network)
	p.openReplica(network, heartbeats)
	hooks := p.openService()

	withEngine := context.WithValue(context.Background(), flowapi.EngineKey{}, p.engine.Engine)
	p.ctx, p.end = context.WithCancel(withEngine)
	var staying context.Context
	staying, p.leave = context.WithCancel(context.Background())

	c.tell(nil, "%s starts", m.name)
	c.locked(func() { m.process = p })
	c.running.Go(heartbeats.receive)
	c.running.Go(func() { _ = p.cache.Run(p.ctx) }) // It fails if a kill has closed its sockets.
	c.running.Go(func() { c.must(hooks.Run(p.ctx)) })
	c.running.Go(func() { c.must(p.manager.Run(staying, p.ctx.Done())) })
}

func (p *process) openReplica(network *cachetest.Host, heartbeats *heartbeatSocket) {
	name := p.machine.name
	r := replica.New(replica.Config{HeartbeatPort: heartbeatPort})

	var err error
	p.cache, err = r.OpenCache(cache.Config{
		Cluster:      "shop",
		Name:         name,
		Instance:     cache.InstanceID(p.id),
		Bind:         netip.AddrPortFrom(p.machine.addr, cachetest.Port),
		Format:       mirror.Format(),
		RingBytes:    1 << 20,
		MaxBytes:     256 << 20,
		DivergedWait: lease,
		Dir:          p.cacheDir(p.machine),
		Durable:      true,
		Quorum:       p.quorum > 0,
		NoteList:     func(at cache.Pos) { p.lastList.Store(&at) },
		OnEvent:      p.observeCache,
		Network:      queueingHost{network},
		Now:          p.now,
	})
	p.must(err)
	p.entries, err = p.cache.Named(cache.DefaultName)
	p.must(err)

	p.manager, err = r.NewManager(failover.Config{
		Election: election.Config{
			Self:         p.id,
			Node:         heartbeat.NewNodeID("shop", name),
			Name:         name,
			Cluster:      "shop",
			Delay:        delay,
			Retries:      retries,
			Candidate:    true,
			Quorum:       uint8(p.quorum),
			Votes:        1,
			Signed:       true,
			Command:      true,
			HandoverWait: 5 * time.Second,
			ObitHash:     heartbeat.ObituaryHash(p.id, p.secret),
			FormerPeers:  p.formerPeers(),
			Seed:         p.rng.Uint64(),
			Off:          p.rulesOff,
		},
		Saved:   p.machine.votes.Load(),
		Saver:   p.machine.votes,
		Sender:  heartbeats,
		Packets: heartbeats.packets,
		Work:    p,
		Observe: p.observeElection,
		Aim:     func(command string) string { return command },
	})
	p.must(err)
}

// formerPeers returns the names of the other machines, if this one has run before.
func (p *process) formerPeers() (names []string) {
	for _, m := range p.others(p.machine) {
		if p.machine.starts > 0 {
			names = append(names, m.name)
		}
	}
	return names
}

func (p *process) openService() *profiler.Profiler {
	guard := p.manager.Guard()

	var err error
	p.mirror, err = mirror.New(mirror.Config{
		Cache:    p.cache,
		Instance: p.machine.name,
		Guard:    func() (bool, time.Duration) { return guard.Open(), guard.Until() },
		Lease:    func() time.Duration { return max(0, guard.Until()-p.now()) },
	})
	p.must(err)
	p.ledger = p.mirror.Deliveries().(ledger.Keeper).Ledger()
	p.ledger.SetQuorum(p.quorum > 0)

	hooks, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{p.mirror}})
	p.must(err)
	p.engine, err = workflows.New(workflows.Config{
		Cache:    p.cache.Internal(),
		Profiler: hooks,
		Engine:   runs.Config{Instance: p.machine.name, Master: guard.Open, Other: func() string { return "another" }},
	})
	p.must(err)

	definitions := p.define(hooks)
	p.host, err = flow.NewHost(flow.HostConfig{Workflows: definitions, Engine: p.engine.Engine, Leads: p.engine.Leads})
	p.must(err)
	return hooks
}

// Open implements failover.Work.
func (p *process) Open(epoch uint64) {
	p.Epoch(epoch)
	p.mirror.Reset()
	p.engine.Open()

	term, endTerm := context.WithCancel(p.ctx)
	work, stopWork := context.WithCancel(term)
	served := make(chan struct{})
	p.endTerm = endTerm
	p.stopWork = stopWork
	p.served = served

	p.locked(func() { p.isServing = true })
	p.running.Go(func() {
		defer close(served)
		_ = p.host.Serve(work, term) // It fails at the end of the term.
	})
}

// Epoch implements failover.Work.
func (p *process) Epoch(epoch uint64) {
	p.tell(nil, "%s is master in epoch %d", p.machine.name, epoch)
	if err := p.cache.Promote(cache.Reign{Epoch: epoch, Instance: p.cache.Instance()}); err != nil {
		p.tell(nil, "%s hands over: %v", p.machine.name, err)
		p.running.Go(func() { _ = p.manager.Tell(election.Handover{NoClaimFor: lease, Cause: election.CauseCache}) })
	}
}

// Guard implements failover.Work. The manager calls it after each input, so a pause stops the election here.
func (p *process) Guard(election.Guard) { p.awaitThaw() }

// Stop implements failover.Work.
func (p *process) Stop(planned bool) {
	p.tell(nil, "%s stops working, planned: %v", p.machine.name, planned)
	p.locked(func() { p.isServing = false })
	p.engine.Drain()
	p.ledger.Drain(lease)

	if !planned {
		p.noteInterruption(p.machine)
		p.engine.End()
		p.ledger.End()
		p.cache.Release()
		p.endTerm()
	}
	p.stopWork()

	served := p.served
	p.running.Go(func() {
		<-served
		p.ledger.AwaitEffects(lease)
		p.ledger.End()
		p.engine.Close(100 * time.Millisecond)
		p.manager.WorkStopped()
	})
}

func (c *cluster) noteInterruption(m *machine) {
	c.locked(func() { m.interruptedAt = append(m.interruptedAt, c.now()) })
}

// awaitThaw returns once the process is not paused.
func (p *process) awaitThaw() {
	var thawed chan struct{}
	p.locked(func() { thawed = p.thawed })
	if thawed != nil {
		select {
		case <-thawed:
		case <-p.ctx.Done():
		}
	}
}

func (p *process) observeElection(e election.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.machine.process != p {
		return
	}

	if *debug {
		p.tellLocked(nil, "    %s: %v %s %v %s", p.machine.name, e.Type, e.Name, e.State, e.Detail)
	}
	switch e.Type {
	case election.EventConflict:
		p.tellLocked(nil, "%s knows of another master", p.machine.name)
		p.meet(p.machine)
	case election.EventMaybeLost, election.EventLogLost:
		p.noteAlarm(p.machine, atTakeover, e.Detail)
	default:
	}
}

func (p *process) observeCache(e cache.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.machine.process != p {
		return
	}

	if *debug {
		p.tellLocked(nil, "    %s: %v %s %d %s", p.machine.name, e.Type, e.Name, e.Count, e.Detail)
	}
	switch e.Type {
	case cache.EventConnected:
		p.meet(p.machine)
	case cache.EventMaybeLost:
		p.noteAlarm(p.machine, atHealing, e.Detail)
	case cache.EventSnapshot, cache.EventOrphans:
		p.count[e.Type.String()]++
	default:
	}
}
