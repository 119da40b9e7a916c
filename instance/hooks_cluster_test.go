package instance

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// hooksCluster is a master and a slave without an election, for TestHooksModel.
type hooksCluster struct {
	t             *testing.T
	fabric        *cachetest.Fabric
	master, slave *hooksMember
	epoch         uint64
	processes     int
	// limits changes the settings of each cache. It may be nil.
	limits func(*cache.Config)

	isCut      bool // whether the master cannot reach its slave
	isStopping bool // whether the master is stopping its service
}

// hooksMember is one process of an instance.
type hooksMember struct {
	name     string
	cache    *cache.Cache
	mirror   *mirror.Mirror
	ledger   *ledger.Ledger
	profiler *profiler.Profiler
	steps    *steps.Tracker
	ending   work.Ending

	inSync chan struct{}
	stop   func()
}

func newHooksCluster(t *testing.T, seed uint64, limits func(*cache.Config)) *hooksCluster {
	c := &hooksCluster{t: t, fabric: cachetest.NewFabric(seed), limits: limits}
	c.promote(c.start("a"), "b")
	return c
}

func (c *hooksCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// start starts a process with an empty cache.
func (c *hooksCluster) start(name string) *hooksMember {
	m := &hooksMember{name: name, inSync: make(chan struct{}, 64)}
	host := c.fabric.Host(name)
	c.processes++

	cfg := cache.Config{
		Cluster:   "test",
		Name:      name,
		Instance:  cache.InstanceID{byte(c.processes), byte(c.processes >> 8)},
		Bind:      netip.AddrPortFrom(host.Addr(), cachetest.Port),
		Network:   host,
		Caches:    []cache.Spec{{Name: cache.DefaultName, Eternal: true}},
		Format:    mirror.Format(),
		RingBytes: 1 << 20,
		MaxBytes:  64 << 20,
		WhenAlone: cache.AloneBlock, // A master that is cut off commits nothing, as with a quorum.
		OnEvent: func(e cache.Event) {
			if e.Type == cache.EventInStep {
				m.inSync <- struct{}{}
			}
		},
	}
	if c.limits != nil {
		c.limits(&cfg)
	}

	var err error
	m.cache, err = cache.Open(cfg)
	c.must(err)
	c.openHooks(m)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = m.cache.Run(ctx) }) // It may fail after its host is killed.
	running.Go(func() { _ = m.profiler.Run(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	synctest.Wait()
	return m
}

func (c *hooksCluster) openHooks(m *hooksMember) {
	lease := func() time.Duration { return time.Minute }

	var err error
	m.mirror, err = mirror.New(mirror.Config{Cache: m.cache, Interrupted: m.ending.Contains, Lease: lease})
	c.must(err)
	m.ledger = m.mirror.Deliveries().(ledger.Keeper).Ledger()

	// The buffer is so small that the plugins miss events, which must not matter.
	m.profiler, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{m.mirror}, Buffer: 1})
	c.must(err)
	m.steps = steps.New(steps.Config{
		Profiler: m.profiler,
		Ledger:   m.ledger,
		Lease:    lease,
		Status:   func() admin.Status { return admin.Status{} },
		Token:    func() string { return "" },
	})
}

// promote makes m the master of a new slave with this name.
func (c *hooksCluster) promote(m *hooksMember, slave string) {
	c.epoch++
	term := cache.Reign{Epoch: c.epoch, Instance: m.cache.Instance()}
	c.must(m.cache.Promote(term))
	m.mirror.Reset()

	c.master = m
	c.slave = c.start(slave)
	c.slave.cache.Follow(term, m.cache.Addr())
	<-m.inSync
}

func (c *hooksCluster) cut() {
	c.fabric.Cut(c.master.name, c.slave.name)
	c.isCut = true
}

func (c *hooksCluster) beginStop() {
	c.master.ending.Begin()
	c.isStopping = true
}

// takeOver ends the master's term and its process, and promotes the slave. It calls endWork in between.
func (c *hooksCluster) takeOver(endWork func()) {
	old := c.master
	old.ledger.End()
	old.steps.Release()
	endWork()

	c.fabric.Kill(old.name)
	old.stop()
	c.fabric.HealAll()
	c.isCut = false
	c.isStopping = false
	c.promote(c.slave, old.name)
}

func (c *hooksCluster) close() {
	c.master.stop()
	c.slave.stop()
	time.Sleep(time.Minute) // A commit may have outlasted its request.
}

// describe returns what this member's copy says about a message.
func (m *hooksMember) describe(id string) string {
	msg, _ := m.mirror.Get(id)
	text := fmt.Sprintf("%v, cancelled: %v, attempts: %d", msg.State, msg.Cancelled(), msg.Attempts)
	for _, name := range producerNames {
		text += describeProducer(name, msg.Published(name), msg.Doubt(name))
	}
	return text
}
