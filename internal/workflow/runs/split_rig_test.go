package runs

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// splitPair is two instances without a quorum in a synctest bubble. The test plays the election.
type splitPair struct {
	t      *testing.T
	fabric *cachetest.Fabric
	sides  [2]*splitSide
	epoch  uint64
}

// splitSide is one instance of a splitPair, with a ledger and an engine.
type splitSide struct {
	*cache.Cache
	name      string
	engine    *Engine
	mirror    *mirror.Mirror
	orders    *profiler.Step
	workflows []flow.Definition
	stopWork  func()

	mu    sync.Mutex // guards alarm
	alarm cache.Event
}

// newSplitPair starts two instances. Each remembers that many finished messages outside its archive.
func newSplitPair(t *testing.T, maxEntries int) *splitPair {
	p := &splitPair{t: t, fabric: cachetest.NewFabric(1)}
	began := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup

	for i, name := range []string{"a", "b"} {
		s := &splitSide{name: name, stopWork: func() {}}
		host := p.fabric.Host(name)
		var err error
		s.Cache, err = cache.Open(cache.Config{
			Cluster:   "pair",
			Name:      name,
			Bind:      netip.AddrPortFrom(host.Addr(), cachetest.Port),
			Caches:    []cache.Spec{{Name: cache.DefaultName, MaxEntries: maxEntries, Eternal: true}},
			Format:    mirror.Format(),
			RingBytes: 1 << 20,
			MaxBytes:  256 << 20,
			Network:   host,
			Dir:       t.TempDir(),
			Now:       func() time.Duration { return time.Since(began) },
			OnEvent:   s.noteEvent,
		})
		p.must(err)

		s.mirror, err = mirror.New(mirror.Config{Cache: s.Cache})
		p.must(err)
		program, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{s.mirror}})
		p.must(err)
		s.orders = program.Workflow("orders")
		s.engine = newOn(s.Cache, Config{Master: func() bool { return true }, Other: func() string { return "" }})

		running.Go(func() { _ = s.Run(ctx) }) // It only ends with the test.
		p.sides[i] = s
	}

	t.Cleanup(func() {
		for _, s := range p.sides {
			s.stopWork()
		}
		cancel()
		running.Wait()
		time.Sleep(time.Hour) // The timers of memberlist end.
	})
	return p
}

func (p *splitPair) must(err error) {
	if err != nil {
		p.t.Helper()
		p.t.Fatal(err)
	}
}

func (s *splitSide) noteEvent(e cache.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Type == cache.EventMaybeLost {
		s.alarm = e
	}
}

// promote makes one side master of a new term, and starts its program.
func (p *splitPair) promote(s *splitSide) cache.Reign {
	s.stopWork()
	s.Release()
	p.epoch++
	term := cache.Reign{Epoch: p.epoch, Instance: s.Instance()}
	p.must(s.Promote(term))
	s.mirror.Reset()
	s.engine.Open()
	if len(s.workflows) == 0 {
		s.stopWork = s.engine.End
		return term
	}

	host, err := flow.NewHost(flow.HostConfig{Workflows: s.workflows, Engine: s.engine, Leads: s.engine.Leads})
	p.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { _ = host.Serve(ctx, ctx) }) // It only ends with ctx.
	s.stopWork = sync.OnceFunc(func() {
		s.engine.End()
		cancel()
		serving.Wait()
		host.Close()
	})
	return term
}

// follow ends the work of one side, and lets it follow the other.
func (p *splitPair) follow(slave, master *splitSide, term cache.Reign) {
	slave.stopWork()
	slave.Release()
	slave.Follow(term, master.Addr())
}

// split cuts the network once both copies are equal, and makes b a second master. It returns the term of b.
func (p *splitPair) split() cache.Reign {
	time.Sleep(time.Second)
	if a, b := p.sides[0].Pos(), p.sides[1].Pos(); a != b {
		p.t.Fatalf("the copies are at %v and %v before the split, want them equal", a, b)
	}

	p.fabric.Cut("a", "b")
	p.fabric.Reset("a", "b")
	return p.promote(p.sides[1])
}

// heal repairs the network, and lets a follow b, which stays master in its term.
func (p *splitPair) heal(term cache.Reign) {
	p.fabric.HealAll()
	p.follow(p.sides[0], p.sides[1], term)
	time.Sleep(10 * time.Second)
}

// wantLost checks that both sides count exactly these keys in their alarms, and that the master lists them.
func (p *splitPair) wantLost(keys ...string) {
	p.t.Helper()
	var problems []error
	for _, s := range p.sides {
		s.mu.Lock()
		if s.alarm.Count != len(keys) {
			problems = append(problems, fmt.Errorf("%s counts %d (%s)", s.name, s.alarm.Count, s.alarm.Detail))
		}
		s.mu.Unlock()
	}

	listed := p.sides[1].engine.entries().Orphans()
	for _, key := range keys {
		if !slices.ContainsFunc(listed, func(e cache.Entry) bool { return e.Key == key }) {
			problems = append(problems, fmt.Errorf("the master does not list %q", key))
		}
	}
	if err := errors.Join(problems...); err != nil {
		p.t.Fatalf("%v\nwant the lost keys %q", err, keys)
	}
}

// effectsInDoubt returns the names of a message's effects that have begun, and have no outcome.
func (s *splitSide) effectsInDoubt(id string) (names []string) {
	e, _ := s.engine.entries().Message(id)
	r := codec.Load(id, e.Value)
	for _, effect := range r.Effects {
		if !effect.IsSettled() {
			names = append(names, effect.Name)
		}
	}
	return names
}
