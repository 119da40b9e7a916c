package failover_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/failover"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/listen"
)

// wire joins managers in memory. Packets travel as bytes; a full receiver
// loses them, as a socket does.
type wire struct {
	mu    sync.Mutex
	rng   *rand.Rand
	loss  float64
	ends  map[netip.AddrPort]*end
	codec codec
}

// codec is heartbeat.Codec, or ping33.Codec.
type codec interface {
	Seal(dst []byte, p *heartbeat.Packet) ([]byte, error)
	Open(b []byte, p *heartbeat.Packet) error
}

func newWire(t *testing.T, seed uint64) *wire {
	t.Helper()
	c, err := heartbeat.NewCodec("test", 0, heartbeat.Key{7})
	if err != nil {
		t.Fatal(err)
	}
	return &wire{rng: rand.New(rand.NewPCG(seed, 0)), ends: map[netip.AddrPort]*end{}, codec: c}
}

// end is one instance's place on the wire: Sender and source of packets.
type end struct {
	w      *wire
	addr   netip.AddrPort
	in     chan listen.Received
	broken bool // sends fail
	cut    bool // sends and receipts vanish
}

func (w *wire) join(i int) *end {
	e := &end{w: w, addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 2710), in: make(chan listen.Received, 256)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ends[e.addr] = e
	return e
}

func (w *wire) leave(e *end) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ends, e.addr)
}

func (w *wire) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (e *end) Send(p *heartbeat.Packet) error {
	w := e.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.broken {
		return errors.New("network is unreachable")
	}
	for _, to := range w.ends {
		if to != e {
			w.deliver(e, to, p)
		}
	}
	return nil
}

func (e *end) SendTo(p *heartbeat.Packet, a netip.AddrPort) error {
	w := e.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.broken {
		return errors.New("network is unreachable")
	}
	if to := w.ends[a]; to != nil && to != e {
		w.deliver(e, to, p)
	}
	return nil
}

func (w *wire) deliver(from, to *end, p *heartbeat.Packet) {
	if from.cut || to.cut || w.rng.Float64() < w.loss {
		return
	}
	b, err := w.codec.Seal(nil, p)
	if err != nil {
		panic(err)
	}
	q := new(heartbeat.Packet)
	if err := w.codec.Open(b, q); err != nil {
		panic(err)
	}
	select {
	case to.in <- listen.Received{Packet: q, From: from.addr, Multicast: true}:
	default:
	}
}

// disk keeps the state of an instance across its runs.
type disk struct {
	mu    sync.Mutex
	state election.State
	err   error
	slow  time.Duration
}

func (d *disk) Save(s election.State) error {
	time.Sleep(d.slow)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err != nil {
		return d.err
	}
	d.state = s
	return nil
}

func (d *disk) load() election.State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

// job is a Work that counts, and checks that nobody works beside it.
type job struct {
	t       *testing.T
	m       *failover.Manager
	world   *world
	takes   time.Duration // how long it takes to stop
	mu      sync.Mutex
	working bool
	epoch   uint64
	opened  int
	stops   []bool
	until   time.Duration // the furthest guard that was told
}

type world struct {
	mu      sync.Mutex
	working map[*job]bool
	most    int
}

func (w *world) set(j *job, yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if yes {
		w.working[j] = true
	} else {
		delete(w.working, j)
	}
	w.most = max(w.most, len(w.working))
}

func (w *world) now() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.working)
}

func (j *job) Open(epoch uint64) {
	if !j.m.Guard().Open() {
		j.t.Error("work is opened with a closed guard")
	}
	j.mu.Lock()
	j.working, j.epoch, j.opened = true, epoch, j.opened+1
	j.mu.Unlock()
	j.world.set(j, true)
}
func (j *job) Guard(g election.Guard) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.until = max(j.until, g.Until)
}
func (j *job) Epoch(epoch uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if epoch <= j.epoch {
		j.t.Errorf("epoch goes from %d to %d", j.epoch, epoch)
	}
	j.epoch = epoch
}
func (j *job) Stop(planned bool) {
	j.mu.Lock()
	j.stops = append(j.stops, planned)
	j.mu.Unlock()
	if !planned && j.m.Guard().Open() {
		j.t.Error("the work is lost and the guard is open")
	}
	go func() {
		time.Sleep(j.takes)
		j.end()
		j.m.WorkStopped()
	}()
}

func (j *job) end() {
	j.mu.Lock()
	j.working = false
	j.mu.Unlock()
	j.world.set(j, false)
}

// instance is one manager with all it needs.
type instance struct {
	m      *failover.Manager
	self   heartbeat.InstanceID
	end    *end
	job    *job
	disk   *disk
	cancel context.CancelFunc
	kill   chan struct{}
	done   chan error
	mu     sync.Mutex
	events []election.EventType
}

func (x *instance) saw(e election.EventType) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := 0
	for _, got := range x.events {
		if got == e {
			n++
		}
	}
	return n
}

type cluster struct {
	t     *testing.T
	w     *wire
	world *world
	start time.Time
	boots byte
	edit  func(*failover.Config)
}

func newCluster(t *testing.T, seed uint64) *cluster {
	return &cluster{t: t, w: newWire(t, seed), world: &world{working: map[*job]bool{}}, start: time.Now()}
}

func (c *cluster) run(i int, d *disk) *instance {
	c.t.Helper()
	c.boots++
	x := &instance{end: c.w.join(i), disk: d, kill: make(chan struct{}), done: make(chan error, 1)}
	x.job = &job{t: c.t, world: c.world, takes: 30 * time.Millisecond}
	name := fmt.Sprint("n", i)
	cfg := failover.Config{
		Election: election.Config{
			Self: heartbeat.InstanceID{c.boots, byte(i)}, Node: heartbeat.NewNodeID("test", name), Name: name,
			Delay: time.Second, Retries: 5, Candidate: true, Votes: 1, Signed: true, Seed: uint64(c.boots),
		},
		Saved: d.load(), Saver: d, Sender: x.end, Packets: x.end.in, Work: x.job,
		Now: func() time.Duration { return time.Since(c.start) + time.Hour },
		Observe: func(e election.Event) {
			x.mu.Lock()
			defer x.mu.Unlock()
			x.events = append(x.events, e.Type)
		},
	}
	if c.edit != nil {
		c.edit(&cfg)
	}
	x.self = cfg.Election.Self
	m, err := failover.New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	x.m, x.job.m = m, m
	ctx, cancel := context.WithCancel(c.t.Context())
	x.cancel = cancel
	go func() {
		err := m.Run(ctx, x.kill)
		c.w.leave(x.end)
		x.done <- err
	}()
	return x
}

// crash ends an instance and its work at once.
func (x *instance) crash() {
	close(x.kill)
	<-x.done
	x.job.end()
}

func (x *instance) stop() {
	x.cancel()
	if err := <-x.done; err != nil {
		x.job.t.Error(err)
	}
}

func (x *instance) working() bool {
	x.job.mu.Lock()
	defer x.job.mu.Unlock()
	return x.job.working
}

func masterOf(xs ...*instance) *instance {
	for _, x := range xs {
		if x.working() {
			return x
		}
	}
	return nil
}
