package instance

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/cache/cachetest"
	"github.com/interlok-ha/interlok-ha/instance/internal/steps"
	"github.com/interlok-ha/interlok-ha/instance/internal/work"
	"github.com/interlok-ha/interlok-ha/internal/boottime"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

var (
	programs    = flag.Int("programs", effort.Count(100, 1000), "random programs of TestHooksModel")
	programSeed = flag.Uint64("program", 1, "the first of them")
)

// TestHooksModel runs random programs of workflows, services and producers, in Go,
// over HTTP and over the stream, on two instances that succeed each other, and compares what
// each would know as a successor with what really happened.
func TestHooksModel(t *testing.T) {
	const each = 250 // programs of one pair of instances
	count, relay := map[string]int{}, newRelay(t)
	for n := 0; n < *programs && !t.Failed(); n += each {
		synctest.Test(t, func(t *testing.T) {
			w := newHooksWorld(t, *programSeed+uint64(n), count)
			w.relay = relay
			defer w.close()
			for i := range min(each, *programs-n) {
				if w.program(*programSeed + uint64(n+i)); t.Failed() {
					return
				}
			}
		})
	}
	t.Log(count)
	if *programs < 1000 || t.Failed() {
		return
	}
	// A search that never gets anywhere proves nothing.
	for _, what := range []string{"crash", "hand-over", "restart", "twice at once", "told twice", "fence", "refused", "ended while its fence waited", "untold", "dropped", "published, and begun again"} {
		if count[what] == 0 {
			t.Errorf("no program had any: %s", what)
		}
	}
}

// hooksWorld is two instances and a program.
type hooksWorld struct {
	t       *testing.T
	rng     *rand.Rand
	count   map[string]int
	members [2]*hooksMember
	master  *hooksMember
	epoch   uint64
	relay   *relay // nil: reports go to the tracker directly

	first   uint64 // seed of the first program
	seed    uint64
	log     []string
	ids     []string
	truth   map[string]*truth
	runs    []*hooksRun
	posted  map[string]*postedRun
	asking  bool // the program goes on while a fence waits
	ended   bool // the work is being ended: what fails is interrupted
	zombies map[*hooksMember][]*hooksRun
}

// hooksMember is an instance without election.
type hooksMember struct {
	name   string
	cache  *cache.Cache
	ran    chan error
	cancel context.CancelFunc
	synced chan struct{}

	// of one process
	mirror   *mirror.Mirror
	profiler *profiler.Profiler
	steps    *steps.Tracker
	ending   work.Ending
	listen   func() // starts its plugins; until then events fill the buffers
	stop     func()

	listening bool
	looks     []bool // what the guard says, then that it is open
	during    func() // what goes on while a fence waits
	early     bool   // and does so before the mirror is asked
}

// hooksRun is a workflow in Go, and its open steps.
type hooksRun struct {
	id    string
	ctx   context.Context
	span  profiler.Span
	steps []openStep

	begun int          // how many workflows of the message had begun with this one
	ended []*truthStep // its own steps that have ended
}

type openStep struct {
	*truthStep
	span profiler.Span
}

// postedRun is one that is reported over HTTP.
type postedRun struct{ steps map[string]*truthStep }

func newHooksWorld(t *testing.T, seed uint64, count map[string]int) *hooksWorld {
	w := &hooksWorld{t: t, count: count, epoch: 1, first: seed, zombies: map[*hooksMember][]*hooksRun{}, rng: rand.New(rand.NewPCG(seed, 0))}
	fabric := cachetest.NewFabric(seed)
	for i, name := range []string{"a", "b"} {
		m := &hooksMember{name: name, ran: make(chan error, 1), synced: make(chan struct{}, 64)}
		host := fabric.Host(name)
		var err error
		if m.cache, err = cache.Open(cache.Config{
			Cluster: "test", Name: name, Instance: cache.InstanceID{byte(i + 1)}, Bind: netip.AddrPortFrom(host.Addr(), cachetest.Port), Network: host,
			Caches:    []cache.Spec{{Name: cache.DefaultName, MaxEntries: 16, Eternal: true}}, // more would only be listed
			RingBytes: 1 << 20, OnEvent: func(e cache.Event) {
				if e.Type == cache.EventInStep {
					m.synced <- struct{}{}
				}
			},
		}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		m.cancel = cancel
		go func() { m.ran <- m.cache.Run(ctx) }()
		w.members[i] = m
		w.process(m)
	}
	synctest.Wait()
	w.promote(w.members[0])
	return w
}

func (w *hooksWorld) close() {
	for _, m := range w.members {
		m.stop()
		m.cancel()
		if err := <-m.ran; err != nil {
			w.t.Error(err)
		}
	}
}

// gate is the failover plugin, and what happens while a fence is asked.
type gate struct {
	*mirror.Mirror
	m *hooksMember
}

func (g gate) Fence(ctx context.Context, id string, ev profiler.Event) (context.Context, error) {
	during := g.m.during
	g.m.during = nil
	if during != nil && g.m.early {
		during()
		during = nil
	}
	ctx, err := g.Mirror.Fence(ctx, id, ev)
	if during != nil {
		during()
	}
	return ctx, err
}

// process starts the process of an instance anew; its cache goes on.
func (w *hooksWorld) process(m *hooksMember) {
	if m.stop != nil {
		m.stop()
	}
	delete(w.zombies, m)
	var err error
	guard := func() (bool, time.Duration) {
		open := len(m.looks) == 0 || m.looks[0]
		m.looks = m.looks[min(1, len(m.looks)):]
		return open, boottime.Now() + time.Minute
	}
	m.mirror, err = mirror.New(mirror.Config{Cache: m.cache, Interrupted: m.ending.Contains, Guard: guard})
	if err != nil {
		w.t.Fatal(err)
	}
	m.profiler, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{gate{m.mirror, m}}, Buffer: 1024})
	if err != nil {
		w.t.Fatal(err)
	}
	m.steps = steps.New(steps.Config{
		Profiler: m.profiler, MaxOpen: 1000, Master: func() bool { return w.master == m },
		Status: func() admin.Status { return admin.Status{} }, Token: func() string { return "" },
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	m.listening = false
	m.listen = func() {
		if !m.listening {
			m.listening = true
			go func() { ended <- m.profiler.Run(ctx) }()
			synctest.Wait()
		}
	}
	m.stop = func() {
		m.listen()
		cancel()
		if err := <-ended; err != nil {
			w.t.Error(err)
		}
	}
}

// promote makes m the master, and the other one its slave. It was started anew, or
// has gone on since it was master itself and does not know that it is not.
func (w *hooksWorld) promote(m *hooksMember) {
	if w.chance(2) {
		w.process(m)
	}
	w.epoch++
	w.master = m
	old := w.other()
	old.cache.Release()
	reign := cache.Reign{Epoch: w.epoch, Instance: m.cache.Instance()}
	if err := m.cache.Promote(reign); err != nil {
		w.t.Fatal(err)
	}
	m.mirror.Reset()
	m.ending.Finish()
	for len(m.synced) > 0 {
		<-m.synced
	}
	old.cache.Follow(reign, m.cache.Addr())
	<-m.synced
	for _, r := range w.zombies[m] { // they began in an earlier reign, and notice only now
		r.span.End(&steps.ErrForgotten)
	}
	delete(w.zombies, m)
}

func (w *hooksWorld) other() *hooksMember {
	if w.master == w.members[0] {
		return w.members[1]
	}
	return w.members[0]
}

// program runs the program of a seed and ends what it has begun.
func (w *hooksWorld) program(seed uint64) {
	w.seed, w.rng = seed, rand.New(rand.NewPCG(seed, 0x400c5))
	w.log, w.runs, w.truth, w.posted = w.log[:0], nil, map[string]*truth{}, map[string]*postedRun{}
	w.ids = w.ids[:0]
	for i := range 1 + w.rng.IntN(2) {
		id := fmt.Sprintf("%d-%d", seed, i)
		w.ids = append(w.ids, id)
		w.truth[id] = &truth{was: []mirror.State{0}}
	}
	for range 4 + w.rng.IntN(16) {
		if w.step(); w.t.Failed() {
			w.replay()
			return
		}
	}
	for len(w.runs) > 0 {
		w.end(w.runs[0], true)
	}
	for _, id := range w.ids {
		for w.truth[id].shown == mirror.InFlight || w.posted[id] != nil { // what a master left is done in the end
			w.post(id, admin.StepWorkflow, "posted", admin.StepCompleted, false)
			w.flush()
		}
	}
	w.flush()
	if w.t.Failed() {
		w.replay()
	}
}

// replay says how to have the same again: what came before counts too.
func (w *hooksWorld) replay() {
	w.t.Errorf("replay: go test ./instance -run TestHooksModel -program %d -programs %d\n%s",
		w.first, w.seed-w.first+1, strings.Join(w.log, "\n"))
}

func (w *hooksWorld) note(format string, a ...any) { w.log = append(w.log, fmt.Sprintf(format, a...)) }

// chance is true once in n times.
func (w *hooksWorld) chance(n int) bool { return w.rng.IntN(n) == 0 }

func one[T any](w *hooksWorld, of []T) T { return of[w.rng.IntN(len(of))] }

// step does one thing of a program.
func (w *hooksWorld) step() {
	id := one(w, w.ids)
	if !w.master.listening && w.chance(4) {
		w.flood()
	}
	switch k := w.rng.IntN(100); {
	case k < 15 && len(w.runs) < 4:
		w.begin(id)
	case k < 30 && len(w.runs) > 0:
		w.end(one(w, w.runs), w.chance(2))
	case k < 50 && len(w.runs) > 0:
		w.beginStep(one(w, w.runs), one(w, []string{"validate", "audit", "publish"}))
	case k < 60 && len(w.runs) > 0:
		w.endStep(one(w, w.runs), w.chance(2))
	case k < 64:
		w.end(w.begin(id), w.chance(2))
	case k < 80:
		kind := one(w, []string{admin.StepWorkflow, admin.StepWorkflow, admin.StepService, admin.StepProducer, admin.StepProducer})
		name := map[string]string{admin.StepWorkflow: "posted", admin.StepService: "validate", admin.StepProducer: "publish"}[kind]
		phase := one(w, []string{admin.StepStarted, admin.StepStarted, admin.StepCompleted, admin.StepFailed})
		fence := kind == admin.StepProducer && phase == admin.StepStarted && w.chance(2)
		w.post(id, kind, name, phase, fence)
		if w.chance(3) { // the answer was lost
			w.count["told twice"]++
			w.post(id, kind, name, phase, fence)
		}
	case k < 85:
		w.note("look")
		w.look(false)
	case k < 90:
		w.flush()
	case k < 93:
		w.note("time goes by")
		time.Sleep(3 * time.Millisecond)
	case w.asking: // no change of master meanwhile
	case k < 95:
		w.crash()
	case k < 98:
		w.handOver()
	default:
		w.restart()
	}
}
