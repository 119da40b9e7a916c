package cache

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/test/leaks"
)

// gossipNet is a network in memory for a synctest bubble. Datagrams to nowhere
// vanish, as on a real one.
type gossipNet struct {
	mu    sync.Mutex
	hosts map[netip.Addr]*gossipHost
	cut   map[netip.Addr]bool // alone
}

func newGossipNet() *gossipNet {
	return &gossipNet{hosts: map[netip.Addr]*gossipHost{}, cut: map[netip.Addr]bool{}}
}

// host returns a new host with the address 10.0.0.i, which replaces an earlier one at that address.
func (n *gossipNet) host(i byte) *gossipHost { return n.at(netip.AddrFrom4([4]byte{10, 0, 0, i})) }

func (n *gossipNet) at(ip netip.Addr) *gossipHost {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &gossipHost{net: n, ip: ip, in: make(chan gossipDatagram, 256), conns: make(chan net.Conn, 16),
		shut: make(chan struct{}), closed: make(chan struct{})}
	n.hosts[h.ip] = h
	return h
}

func (n *gossipNet) setCut(i byte, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[netip.AddrFrom4([4]byte{10, 0, 0, i})] = cut
}

// to returns the host with an address, or nil if the sender cannot reach it.
func (n *gossipNet) to(from *gossipHost, to netip.Addr) *gossipHost {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[from.ip] || n.cut[to] || n.hosts[from.ip] != from {
		return nil
	}
	return n.hosts[to]
}

type gossipDatagram struct {
	b    []byte
	from netip.AddrPort
}

// gossipHost is a Network, a net.Listener and a net.PacketConn.
type gossipHost struct {
	net    *gossipNet
	ip     netip.Addr
	in     chan gossipDatagram
	conns  chan net.Conn
	deaf   sync.Once
	shut   chan struct{} // the listener
	once   sync.Once
	closed chan struct{} // the datagram socket

	mu   sync.Mutex
	dial []time.Time
}

const gossipPort = 7000

func (h *gossipHost) addr() netip.AddrPort { return netip.AddrPortFrom(h.ip, gossipPort) }

func (h *gossipHost) Listen(netip.AddrPort) (net.Listener, net.PacketConn, error) {
	return gossipListener{h}, gossipPackets{h}, nil
}

func (h *gossipHost) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	h.mu.Lock()
	h.dial = append(h.dial, time.Now())
	h.mu.Unlock()
	fail := func(err error) (net.Conn, error) { return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	p := h.net.to(h, to.Addr())
	if p == nil {
		<-ctx.Done()
		return fail(ctx.Err())
	}
	a, b := net.Pipe()
	select {
	case <-p.shut:
		return fail(syscall.ECONNREFUSED)
	default:
	}
	select {
	case p.conns <- gossipConn{b, h.addr()}:
		return gossipConn{a, to}, nil
	case <-p.shut:
		return fail(syscall.ECONNREFUSED)
	}
}

func (h *gossipHost) dials() []time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]time.Time(nil), h.dial...)
}

type gossipConn struct {
	net.Conn
	remote netip.AddrPort
}

func (c gossipConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline succeeds after the other end has closed, as on a socket. A pipe would return an error.
func (c gossipConn) SetDeadline(t time.Time) error {
	_ = c.Conn.SetDeadline(t)
	return nil
}

// SetReadDeadline is like SetDeadline.
func (c gossipConn) SetReadDeadline(t time.Time) error {
	_ = c.Conn.SetReadDeadline(t)
	return nil
}

type gossipListener struct{ *gossipHost }

func (l gossipListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.shut:
		return nil, net.ErrClosed
	}
}

func (l gossipListener) Close() error {
	l.deaf.Do(func() {
		close(l.shut)
		for {
			select {
			case c := <-l.conns:
				c.Close()
			default:
				return
			}
		}
	})
	return nil
}

func (l gossipListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr()) }

type gossipPackets struct{ *gossipHost }

func (p gossipPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case d := <-p.in:
		return copy(b, d.b), net.UDPAddrFromAddrPort(d.from), nil
	case <-p.closed:
		return 0, nil, net.ErrClosed
	}
}

func (p gossipPackets) WriteTo(b []byte, to net.Addr) (int, error) {
	select {
	case <-p.closed:
		return 0, net.ErrClosed
	default:
	}
	if h := p.net.to(p.gossipHost, to.(*net.UDPAddr).AddrPort().Addr()); h != nil {
		select {
		case h.in <- gossipDatagram{bytes.Clone(b), p.addr()}:
		default:
		}
	}
	return len(b), nil
}

func (p gossipPackets) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p gossipPackets) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.addr()) }

func (p gossipPackets) SetDeadline(time.Time) error { return errors.ErrUnsupported }

func (p gossipPackets) SetReadDeadline(time.Time) error { return errors.ErrUnsupported }

func (p gossipPackets) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// gossipNode is a running cache for the tests of gossip.
type gossipNode struct {
	*Cache
	t    *testing.T
	host *gossipHost // nil: real sockets
	log  *logBuffer
	stop func()

	network roaming // passes on to host

	mu      sync.Mutex
	present map[InstanceID]Event
	goneN   map[InstanceID]int
	resyncs int
}

// gossipStart starts one. It ends with the test, or in a bubble by its stop.
func gossipStart(t *testing.T, n Network, id byte, change func(*Config), before ...func(*gossipNode)) *gossipNode {
	t.Helper()
	x := &gossipNode{t: t, log: &logBuffer{}, present: map[InstanceID]Event{}, goneN: map[InstanceID]int{}}
	if x.host, _ = n.(*gossipHost); x.host != nil {
		x.network.Store(x.host)
		n = &x.network
	}
	cfg := Config{
		Cluster: "test", Name: "node-" +
			string('a'+rune(id)-1), Instance: InstanceID{id}, Bind: netip.MustParseAddrPort("127.0.0.1:0"),
		Network: n, Log: zerolog.New(x.log), OnEvent: func(e Event) {
			x.mu.Lock()
			defer x.mu.Unlock()
			switch e.Type {
			case EventMember:
				x.present[e.Peer] = e
			case EventMemberGone:
				delete(x.present, e.Peer)
				x.goneN[e.Peer]++
			case EventResync:
				x.resyncs++
			}
		},
	}
	if change != nil {
		change(&cfg)
	}
	var err error
	if x.Cache, err = Open(cfg); err != nil {
		t.Fatal(err)
	}
	for _, do := range before {
		do(x)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- x.Run(ctx) }()
	x.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("%s: Run = %v, want nil", cfg.Name, err)
		}
	})
	return x
}

// die ends a node without a goodbye, as SIGKILL does.
func (x *gossipNode) die() {
	x.host.net.mu.Lock()
	delete(x.host.net.hosts, x.host.ip)
	x.host.net.mu.Unlock()
	x.stop()
}

// sees returns the ids of the peers that are present according to the node's events.
func (x *gossipNode) sees() (ids []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range 255 {
		if _, ok := x.present[InstanceID{byte(id)}]; ok {
			ids = append(ids, byte(id))
		}
	}
	return ids
}

func (x *gossipNode) see(id byte) (m gossip.Member) {
	for _, m := range x.gossip.Members() {
		if m.Instance[0] == id {
			return m
		}
	}
	return m
}

// wantSees checks that the node's events and its list of members both show exactly these peers.
func (x *gossipNode) wantSees(ids ...byte) {
	x.t.Helper()
	if got := x.sees(); !bytes.Equal(got, ids) {
		x.t.Errorf("%s sees %v, want %v", x.cfg.Name, got, ids)
	}
	var list []byte
	for _, m := range x.gossip.Members() {
		list = append(list, m.Instance[0])
	}
	if !bytes.Equal(list, ids) {
		x.t.Errorf("%s lists %v, want %v", x.cfg.Name, list, ids)
	}
}

// gossipBubble runs a test in simulated time, on a network in memory.
func gossipBubble(t *testing.T, test func(t *testing.T, n *gossipNet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(t, newGossipNet())
		awaitLastProbes()
	})
}

// awaitLastProbes lets the probes end that memberlist leaves waiting when it stops. It needs a synctest bubble.
func awaitLastProbes() {
	c := memberlist.DefaultLANConfig()
	time.Sleep(time.Duration(c.AwarenessMaxMultiplier) * c.ProbeInterval)
}

// simulation runs instances in simulated time, on a network in memory. A test that keeps a goroutine busy cannot use
// it, because the time passes only while all goroutines wait.
type simulation struct {
	t       *testing.T
	network *gossipNet
	began   time.Time
}

// simulate runs a test with a simulation of its own.
func simulate(t *testing.T, test func(*testing.T, *simulation)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(awaitLastProbes) // This runs after the instances have stopped.
		test(t, &simulation{t: t, network: newGossipNet(), began: time.Now()})
	})
}

// runSimulated runs a subtest with a simulation of its own.
func runSimulated(t *testing.T, name string, test func(*testing.T, *simulation)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { simulate(t, test) })
}

// attach gives a cache the simulated clock, and a host whose address depends on the first letter of the cache's name.
func (s *simulation) attach(cfg *Config) {
	cfg.Network = s.network.host(cfg.Name[0])
	cfg.Now = func() time.Duration { return time.Hour + time.Since(s.began) }
}

// start is like the function [start].
func (s *simulation) start(name string, change func(*Config)) *instance {
	s.t.Helper()
	return start(s.t, name, combined(s.attach, change))
}

// startThree is like the function [startThree].
func (s *simulation) startThree(change func(*Config)) (a, b, c *instance) {
	s.t.Helper()
	return startThree(s.t, combined(s.attach, change))
}

// passTime lets time go by.
func passTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// gossipLeaks fails the test if it leaves goroutines behind.
func gossipLeaks(t *testing.T) {
	t.Helper()
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, append(leaks.Gossip(), before)...) })
}

// gossipUntil waits, in real time, for what another goroutine does.
func gossipUntil(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	// News that a member has missed comes with a later exchange of the whole state, each 15 s with a random peer.
	late := time.After(2 * time.Minute)
	for !ok() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatalf("not in two minutes: %s", what)
		}
	}
}

// haste is by how much a hasty network shortens deadlines. They stay longer than
// the time for which package secure protects a new connection.
const haste = 4

// hasty is this host's network with shortened deadlines on accepted connections. It is for tests that wait for a
// timeout, but do not measure it.
type hasty struct{ port.Host }

func (h hasty) Listen(bind netip.AddrPort) (net.Listener, net.PacketConn, error) {
	l, p, err := h.Host.Listen(bind)
	if err != nil {
		return nil, nil, err
	}
	return hastyListener{l}, p, nil
}

type hastyListener struct{ net.Listener }

func (l hastyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return hastyConn{c}, nil
}

type hastyConn struct{ net.Conn }

func (c hastyConn) NetConn() net.Conn { return c.Conn }

func (c hastyConn) SetDeadline(t time.Time) error { return c.Conn.SetDeadline(sooner(t)) }

func (c hastyConn) SetReadDeadline(t time.Time) error { return c.Conn.SetReadDeadline(sooner(t)) }

func sooner(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return time.Now().Add(time.Until(t) / haste)
}

func gossipPeers(peers ...string) func(*Config) {
	return func(c *Config) { c.Peers = peers }
}

var keyA, keyB = [32]byte{'a'}, [32]byte{'b'}

// dialled performs the handshake of the end that has dialled, as a cache of that cluster does.
func dialled(t *testing.T, raw net.Conn, cluster string, keys ...[32]byte) (*secure.Conn, error) {
	t.Helper()
	g, err := secure.NewGuard(cluster, keys)
	if err != nil {
		t.Fatal(err)
	}
	c := secure.NewConn(raw, true)
	if err = g.Client(c); err != nil {
		_ = c.Close()
	}
	return c, err
}

// awaitGoroutinesEnd fails the test unless the goroutines that have served some connections end. It tolerates fewer
// than one for each connection, because gossip starts goroutines too.
func awaitGoroutinesEnd(t *testing.T, goroutines, visits int) {
	t.Helper()
	end := time.Now().Add(10 * time.Second)
	for ; runtime.NumGoroutine() >= goroutines+visits; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			b := make([]byte, 1<<20)
			t.Fatalf("%d goroutines, %d before:\n%s", runtime.NumGoroutine(), goroutines, b[:runtime.Stack(b, true)])
		}
	}
}

func goodHello(edit func(*hello)) []byte {
	h := hello{mode: modeFollow, cluster: clusterTag("test"), instance: InstanceID{0xee}, name: "stranger",
		addr: "127.0.0.1:9"}
	if edit != nil {
		edit(&h)
	}
	return append([]byte(streamMagic), frame.New(frame.Hello, h.marshal())...)
}

// roam gives a node another address in place of the one it has.
func (x *gossipNode) roam(to byte) {
	x.t.Helper()
	n := x.host.net
	n.mu.Lock()
	delete(n.hosts, x.host.ip)
	n.mu.Unlock()
	x.host = n.host(to)
	x.network.Store(x.host)
	if err := x.Internal().Move(x.host.ip); err != nil {
		x.t.Fatal(err)
	}
}

// roaming is the network of a node whose host can be replaced.
type roaming struct{ atomic.Pointer[gossipHost] }

func (r *roaming) Listen(at netip.AddrPort) (net.Listener, net.PacketConn, error) {
	return r.Load().Listen(at)
}

func (r *roaming) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	return r.Load().Dial(ctx, to)
}

func (x *gossipNode) seeks(a netip.AddrPort) bool { return x.gossip.Seeks(a) }
