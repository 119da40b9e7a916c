package cachetest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/cache/pullrule"
)

// Link describes how data travels from any host to any other.
type Link struct {
	Delay  time.Duration // from sender to receiver
	Jitter time.Duration // the largest random addition to Delay
	// Loss, Double and Reorder are the probabilities, from 0 to 1, that this happens to a datagram. Loss also
	// delays the data of streams, because a lost segment is sent again.
	Loss    float64
	Double  float64 // the datagram arrives twice
	Reorder float64 // the datagram is delayed by up to ten times Delay
	Buffer  int     // bytes that one direction of a stream buffers
	Queue   int     // datagrams that a socket buffers
}

const (
	retransmit = 200 * time.Millisecond // the delay until a lost segment is sent again
	backlog    = 128
)

// Fabric is a simulated network of hosts. Its methods may be called at any time and from any goroutine. For
// use in a synctest bubble, it has to be made there.
type Fabric struct {
	mu       sync.Mutex // guards the fields below, and all hosts and sockets
	rng      *rand.Rand
	link     Link
	machines []*machine
	cut      map[way]bool
	corrupt  map[way]bool
	streams  map[*stream]struct{}
	made     uint64 // how many ends of streams were made
	dials    map[*dial]struct{}
}

type way struct{ from, to *machine }

// machine is a computer on which processes start and end.
type machine struct {
	name      string
	addr      netip.Addr
	stalled   bool
	off       bool
	processes []*Host
	listeners map[uint16]*listener
	sockets   map[uint16]*socket
	lastPort  uint16
}

// Host is the network of one process. After [Fabric.Kill] it is unusable, and [Fabric.Host] returns one for
// the next process.
type Host struct {
	f    *Fabric
	m    *machine
	dead bool

	ruleOff atomic.Value // a pullrule.Rule
}

var _ cache.Network = (*Host)(nil)

// RuleOff implements [pullrule.Switch].
func (h *Host) RuleOff() pullrule.Rule {
	rule, _ := h.ruleOff.Load().(pullrule.Rule)
	return rule
}

// NewFabric makes a network without hosts. The seed determines its random decisions.
func NewFabric(seed uint64) *Fabric {
	return &Fabric{
		rng:     rand.New(rand.NewPCG(seed, 0xfab)),
		link:    Link{Delay: 100 * time.Microsecond, Buffer: 256 << 10, Queue: 256},
		cut:     map[way]bool{},
		corrupt: map[way]bool{},
		streams: map[*stream]struct{}{},
		dials:   map[*dial]struct{}{},
	}
}

// SetLink changes all links for the data that is sent from now on. If Buffer or Queue is 0, it keeps the
// earlier value.
func (f *Fabric) SetLink(l Link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if l.Buffer == 0 {
		l.Buffer = f.link.Buffer
	}
	if l.Queue == 0 {
		l.Queue = f.link.Queue
	}
	f.link = l
}

// Host starts a process on the host of that name. The first host has the
// address 10.0.0.1, the next 10.0.0.2 and so on.
func (f *Fabric) Host(name string) *Host {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.machine(name)
	h := &Host{f: f, m: m}
	m.processes = append(m.processes, h)
	return h
}

func (f *Fabric) machine(name string) *machine {
	for _, m := range f.machines {
		if m.name == name {
			return m
		}
	}
	n := len(f.machines) + 1
	m := &machine{
		name:      name,
		addr:      netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)}),
		listeners: map[uint16]*listener{},
		sockets:   map[uint16]*socket{},
		lastPort:  40000,
	}
	f.machines = append(f.machines, m)
	return m
}

func (f *Fabric) at(addr netip.Addr) *machine {
	for _, m := range f.machines {
		if m.addr == addr {
			return m
		}
	}
	return nil
}

// Addr returns the host's address.
func (h *Host) Addr() netip.Addr { return h.m.addr }

// Cut drops everything that two hosts send to each other. They get no error.
func (f *Fabric) Cut(a, b string) {
	f.CutOneWay(a, b)
	f.CutOneWay(b, a)
}

// CutOneWay drops everything that one host sends to another.
func (f *Fabric) CutOneWay(from, to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := way{f.machine(from), f.machine(to)}
	f.cut[w] = true
	now := time.Now()
	for s := range f.streams {
		if s.m == w.to && s.peer.m == w.from {
			s.hold(now)
		}
	}
}

// Heal ends all cuts between two hosts. A stream whose data was dropped sends it again after a while; one in
// four breaks instead.
func (f *Fabric) Heal(a, b string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.heal(way{f.machine(a), f.machine(b)})
	f.heal(way{f.machine(b), f.machine(a)})
}

// HealAll ends all cuts.
func (f *Fabric) HealAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, a := range f.machines { // in a fixed order, because heal draws random numbers
		for _, b := range f.machines {
			f.heal(way{a, b})
		}
	}
}

func (f *Fabric) heal(w way) {
	if !f.cut[w] {
		return
	}
	delete(f.cut, w)
	f.release(w)
	f.wakeDials()
}

// release delivers the data that a cut, or a host without power, has held back.
func (f *Fabric) release(w way) {
	if !f.open(w) {
		return
	}
	for _, s := range slices.SortedFunc(maps.Keys(f.streams), func(a, b *stream) int { return cmp.Compare(a.id, b.id) }) {
		if s.m != w.to || s.peer.m != w.from {
			continue
		}
		switch {
		case s.closed && s.used > 0:
			s.peer.reset() // its data arrives at a closed socket
		case s.held() && f.rng.IntN(4) == 0:
			s.reset()
			s.peer.reset()
		default:
			s.deliver(time.Now().Add(f.delay() + time.Duration(f.rng.Int64N(int64(retransmit)))))
		}
	}
}

// open reports whether data that is sent that way arrives.
func (f *Fabric) open(w way) bool { return !f.cut[w] && !w.to.off && !w.from.off }

// Reachable reports whether two hosts can send to each other, and neither is stalled or off.
func (f *Fabric) Reachable(a, b string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	x, y := f.machine(a), f.machine(b)
	return f.open(way{x, y}) && f.open(way{y, x}) && !x.stalled && !y.stalled
}

// Stall stops the processes of a host. They neither read nor write, and no deadline ends their waits. The
// kernel still accepts connections and data until the buffers are full.
func (f *Fabric) Stall(name string) { f.setStalled(name, true) }

// Wake ends a stall.
func (f *Fabric) Wake(name string) { f.setStalled(name, false) }

func (f *Fabric) setStalled(name string, stalled bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.machine(name)
	m.stalled = stalled
	f.wakeMachine(m)
}

func (f *Fabric) wakeMachine(m *machine) {
	for s := range f.streams {
		if s.m == m {
			s.changed.wake()
		}
	}
	for _, l := range m.listeners {
		l.changed.wake()
	}
	for _, u := range m.sockets {
		u.changed.wake()
	}
	f.wakeDials()
}

func (f *Fabric) wakeDials() {
	for d := range f.dials {
		d.changed.wake()
	}
}

// Kill kills all processes of a host. The kernel then closes their sockets, sends a reset where data was
// unread, and refuses new connections.
func (f *Fabric) Kill(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.machine(name)
	for s := range f.streams {
		if s.m == m {
			s.close()
		}
	}
	f.end(m)
}

// Off switches a host off. The other ends of its streams receive nothing.
func (f *Fabric) Off(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.machine(name)
	m.off = true
	now := time.Now()
	for s := range f.streams {
		if s.m == m {
			s.peer.hold(now)
			s.drop()
		}
	}
	f.end(m)
}

// On switches a host on again. It has no process then.
func (f *Fabric) On(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.machine(name)
	m.off = false
	for _, other := range f.machines {
		f.release(way{other, m})
	}
	f.wakeDials()
}

func (f *Fabric) end(m *machine) {
	for _, l := range m.listeners {
		l.close()
	}
	for _, u := range m.sockets {
		u.close()
	}
	for _, h := range m.processes {
		h.dead = true
	}
	m.processes = nil
	m.stalled = false
	f.wakeDials()
}

// Reset breaks every stream between two hosts, on both ends at once.
func (f *Fabric) Reset(a, b string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x, y := f.machine(a), f.machine(b)
	for s := range f.streams {
		if s.m == x && s.peer.m == y || s.m == y && s.peer.m == x {
			s.reset()
		}
	}
}

// sever cuts the link between two hosts, and breaks their streams at once. That saves the wait for a timeout.
func (f *Fabric) sever(a, b string) {
	f.Cut(a, b)
	f.mu.Lock()
	defer f.mu.Unlock()
	x, y := f.machine(a), f.machine(b)
	for s := range f.streams {
		if w := (way{s.m, s.peer.m}); w == (way{x, y}) || w == (way{y, x}) {
			s.resetAt = time.Now()
			s.changed.wake()
		}
	}
}

// Corrupt flips a bit in the next data that one host sends to another on a stream.
func (f *Fabric) Corrupt(from, to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.corrupt[way{f.machine(from), f.machine(to)}] = true
}

// Corrupted reports whether the bit of the last [Fabric.Corrupt] was flipped.
func (f *Fabric) Corrupted(from, to string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.corrupt[way{f.machine(from), f.machine(to)}]
}

// Streams returns the number of open streams between two hosts.
func (f *Fabric) Streams(a, b string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, x, y := 0, f.machine(a), f.machine(b)
	for s := range f.streams {
		if s.m == x && s.peer.m == y && !s.closed && !s.isReset(time.Now()) {
			n++
		}
	}
	return n
}

func (f *Fabric) lossy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.link.Loss > 0
}

func (f *Fabric) delay() time.Duration {
	d := f.link.Delay
	if f.link.Jitter > 0 {
		d += time.Duration(f.rng.Int64N(int64(f.link.Jitter)))
	}
	return d
}

// Listen implements [cache.Network].
func (h *Host) Listen(bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	h.f.mu.Lock()
	defer h.f.mu.Unlock()
	fail := func(err error) (net.Listener, net.PacketConn, error) {
		return nil, nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(bind), Err: err}
	}
	if h.dead {
		return fail(net.ErrClosed)
	}
	if addr := bind.Addr(); addr != h.m.addr && !addr.IsUnspecified() {
		return fail(syscall.EADDRNOTAVAIL)
	}
	port := bind.Port()
	if port == 0 {
		port = h.m.port()
	}
	if h.m.listeners[port] != nil || h.m.sockets[port] != nil {
		return fail(syscall.EADDRINUSE)
	}
	at := netip.AddrPortFrom(h.m.addr, port)
	l := &listener{host: h, addr: at, changed: newSignal()}
	u := &socket{host: h, addr: at, changed: newSignal()}
	h.m.listeners[port], h.m.sockets[port] = l, u
	h.f.wakeDials()
	return l, u, nil
}

// port returns a free port.
func (m *machine) port() uint16 {
	for {
		m.lastPort = max(m.lastPort+1, 40000)
		if m.listeners[m.lastPort] == nil && m.sockets[m.lastPort] == nil {
			return m.lastPort
		}
	}
}

type dial struct{ changed *signal }

// Dial implements [cache.Network]. A host that is up and does not listen refuses the connection. A host that
// is cut off, switched off or unknown does not answer.
func (h *Host) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	f := h.f
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	d := &dial{changed: newSignal()}
	f.mu.Lock()
	f.dials[d] = struct{}{}
	arrives := time.Now().Add(f.delay()) // when the next SYN arrives
	back := time.Time{}                  // when its answer arrives; zero: there is no answer yet
	f.mu.Unlock()
	var answer *stream
	var refused bool
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.dials, d)
		if answer != nil {
			answer.close()
		}
	}()
	for {
		f.mu.Lock()
		now := time.Now()
		m := f.at(to.Addr())
		if h.dead {
			f.mu.Unlock()
			return fail(net.ErrClosed)
		}
		if back.IsZero() && !now.Before(arrives) && m != nil && f.open(way{h.m, m}) && f.open(way{m, h.m}) {
			l := m.listeners[to.Port()]
			switch {
			case l == nil:
				refused, back = true, now.Add(f.delay())
			case len(l.queue) < backlog:
				answer = l.connect(h)
				back = now.Add(f.delay())
			}
		}
		if back.IsZero() && !now.Before(arrives) {
			arrives = now.Add(time.Second) // the SYN is sent again
		}
		wait := arrives
		if !back.IsZero() {
			wait = back
		}
		if !back.IsZero() && !now.Before(back) && !h.m.stalled {
			f.mu.Unlock()
			if refused {
				return fail(connectRefused)
			}
			s := answer
			answer = nil
			return s, nil
		}
		if h.m.stalled && !now.Before(wait) {
			wait = time.Time{}
		}
		woken := d.changed.c
		f.mu.Unlock()
		if err := sleep(ctx, woken, wait); err != nil {
			return fail(err)
		}
	}
}

// sleep waits until woken is closed, until the given time (zero: never), or until ctx ends. Only in the last
// case it returns an error.
func sleep(ctx context.Context, woken <-chan struct{}, until time.Time) error {
	var timer <-chan time.Time
	if !until.IsZero() {
		t := time.NewTimer(time.Until(until))
		defer t.Stop()
		timer = t.C
	}
	select {
	case <-woken:
	case <-timer:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// signal wakes all goroutines that wait on its channel. The fabric's mutex guards it.
type signal struct{ c chan struct{} }

func newSignal() *signal { return &signal{c: make(chan struct{})} }

func (s *signal) wake() {
	close(s.c)
	s.c = make(chan struct{})
}

// String lists the cuts, the stalled hosts and those without power.
func (f *Fabric) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []string
	for _, m := range f.machines {
		if m.stalled {
			out = append(out, m.name+" stalled")
		}
		if m.off {
			out = append(out, m.name+" off")
		}
	}
	for w := range f.cut {
		out = append(out, w.from.name+"-/>"+w.to.name)
	}
	slices.Sort(out)
	return fmt.Sprint(out)
}
