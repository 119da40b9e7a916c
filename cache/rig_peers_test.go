package cache

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/cache/internal/pullrule"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// This file has a cache whose peers are scripts in memory. A test decides what each peer sends, and when.

// peerStep is one action of a scripted peer. It runs when the cache has read all earlier bytes, and waits for more.
type peerStep func(*scriptedConn) []byte

// peerSends sends frames, which arrive together.
func peerSends(frames ...[]byte) peerStep {
	return func(*scriptedConn) []byte { return slices.Concat(frames...) }
}

// peerWelcomes sends a welcome.
func peerWelcomes(w welcome) peerStep { return peerSends(frame.New(frame.Welcome, w.marshal())) }

// peerWaits sends nothing for a while, or until the cache closes the connection.
func peerWaits(d time.Duration) peerStep {
	return func(c *scriptedConn) []byte {
		select {
		case <-time.After(d):
		case <-c.closed:
		}
		return nil
	}
}

// whileReading calls a function while the cache waits for the peer.
func whileReading(do func()) peerStep {
	return func(*scriptedConn) []byte {
		do()
		return nil
	}
}

var errScriptedWrite = errors.New("the write has failed")

// scriptedConn is a connection to a peer that performs its steps, and then hangs up. It ignores deadlines.
type scriptedConn struct {
	script

	steps         []peerStep
	unread        []byte
	written       []byte
	failNextWrite bool

	closeOnce sync.Once
	closed    chan struct{}
}

func newScriptedConn(steps ...peerStep) *scriptedConn {
	return &scriptedConn{steps: steps, closed: make(chan struct{})}
}

func (c *scriptedConn) Read(b []byte) (int, error) {
	for len(c.unread) == 0 {
		if c.isClosed() {
			return 0, net.ErrClosed
		}
		if len(c.steps) == 0 {
			return 0, io.EOF
		}

		step := c.steps[0]
		c.steps = c.steps[1:]
		c.unread = step(c)
	}

	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *scriptedConn) Write(b []byte) (int, error) {
	if c.failNextWrite {
		c.failNextWrite = false
		return 0, errScriptedWrite
	}

	c.written = append(c.written, b...)
	return len(b), nil
}

func (c *scriptedConn) Close() error {
	c.closeOnce.Do(func() { close(c.closed) })
	return nil
}

func (c *scriptedConn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// received returns the bodies of the frames of one kind that the cache has sent.
func (c *scriptedConn) received(want frame.Kind) (bodies [][]byte) {
	frames := frame.NewReader(bytes.NewReader(bytes.TrimPrefix(c.written, []byte(streamMagic))), oplog.MaxFrame)
	for {
		kind, body, err := frames.Next()
		if err != nil {
			return bodies
		}
		if kind == want {
			bodies = append(bodies, bytes.Clone(body))
		}
	}
}

// receivedHello returns the hello that the cache has sent.
func (c *scriptedConn) receivedHello(t *testing.T) (h hello) {
	t.Helper()
	bodies := c.received(frame.Hello)
	if len(bodies) != 1 {
		t.Fatalf("the peer has received %d hellos, want 1", len(bodies))
	}
	if err := h.unmarshal(bodies[0]); err != nil {
		t.Fatal(err)
	}
	return h
}

// scriptedCache is an opened cache with the id 1. It does not run, so the test calls its methods and starts its loops.
type scriptedCache struct {
	*Cache
	t   *testing.T
	log *lines

	dialMu   sync.Mutex // guards the fields below
	expected map[netip.AddrPort][]net.Conn
	dialedAt map[netip.AddrPort][]time.Duration
}

func newScriptedCache(t *testing.T, changes ...func(*Config)) *scriptedCache {
	t.Helper()
	s := &scriptedCache{
		t:        t,
		log:      &lines{},
		expected: map[netip.AddrPort][]net.Conn{},
		dialedAt: map[netip.AddrPort][]time.Duration{},
	}

	s.Cache = opened(t, func(cfg *Config) {
		cfg.Instance = InstanceID{1}
		cfg.Network = newGossipNet().host(1)
		cfg.MaxBytes = lowestMaxBytes
		cfg.Log = zerolog.New(s.log)
		cfg.OnEvent = func(Event) {}
		for _, change := range changes {
			change(cfg)
		}
	}).Cache

	s.dialer = port.NewDialer(s.dialScript)
	return s
}

// scriptedMaster is the id of the master of followedTerm.
const scriptedMaster = 9

// scriptedAddr returns the address of a peer on a gossipNet.
func scriptedAddr(id byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, id}), gossipPort)
}

// expectDial makes a peer accept one more connection. A peer refuses the connections that it does not expect.
func (s *scriptedCache) expectDial(id byte, steps ...peerStep) *scriptedConn {
	conn := newScriptedConn(steps...)
	s.expectDialOn(id, conn)
	return conn
}

func (s *scriptedCache) expectDialOn(id byte, conn net.Conn) {
	s.dialMu.Lock()
	defer s.dialMu.Unlock()
	s.expected[scriptedAddr(id)] = append(s.expected[scriptedAddr(id)], conn)
}

func (s *scriptedCache) dialScript(_ context.Context, to netip.AddrPort) (net.Conn, error) {
	s.dialMu.Lock()
	defer s.dialMu.Unlock()
	s.dialedAt[to] = append(s.dialedAt[to], s.uptime())

	conns := s.expected[to]
	if len(conns) == 0 {
		return nil, syscall.ECONNREFUSED
	}
	s.expected[to] = conns[1:]
	return conns[0], nil
}

// dials returns the times at which the cache has dialled a peer.
func (s *scriptedCache) dials(id byte) []time.Duration {
	s.dialMu.Lock()
	defer s.dialMu.Unlock()
	return slices.Clone(s.dialedAt[scriptedAddr(id)])
}

func (s *scriptedCache) wantDials(id byte, want int) {
	s.t.Helper()
	if got := len(s.dials(id)); got != want {
		s.t.Errorf("peer %d was dialled %d times, want %d", id, got, want)
	}
}

// emitted returns the events of one type that the cache has emitted.
func (s *scriptedCache) emitted(typ EventType) []Event {
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.events.queue), func(e Event) bool { return e.Type != typ })
}

func (s *scriptedCache) wantEvents(typ EventType, want int) {
	s.t.Helper()
	if got := s.emitted(typ); len(got) != want {
		s.t.Errorf("events of the type %v = %+v, want %d of them", typ, got, want)
	}
}

// meet makes gossip list these peers. It runs real gossip until they have joined, and keeps the list of members.
func (s *scriptedCache) meet(n *gossipNet, ids ...byte) {
	s.t.Helper()
	own := gossipStart(s.t, n.host(1), 1, nil)
	for _, id := range ids {
		peer := gossipStart(s.t, n.host(id), id, gossipPeers(scriptedAddr(1).String()))
		defer peer.stop()
	}

	gossipPass(2 * time.Second)
	own.wantSees(ids...)
	own.stop()
	s.gossip = own.gossip
}

// runLoop runs one of the cache's loops until the test ends.
func (s *scriptedCache) runLoop(loop func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { loop(s.t.Context()) })
	s.t.Cleanup(running.Wait)
}

// networkWithRuleOff is a network on which the cache ignores one rule for pulls.
type networkWithRuleOff struct {
	Network
	rule pullrule.Rule
}

func (n networkWithRuleOff) RuleOff() pullrule.Rule { return n.rule }

func withPullRuleOff(rule pullrule.Rule) func(*Config) {
	return func(cfg *Config) { cfg.Network = networkWithRuleOff{cfg.Network, rule} }
}

// scriptedRecord returns record n of the master's log. The log begins followedTerm, declares the default cache, and
// then puts a new key with each record.
func scriptedRecord(n uint64) *oplog.Record {
	switch n {
	case 1:
		epoch := binary.BigEndian.AppendUint64(nil, followedTerm.Epoch)
		return &oplog.Record{Op: oplog.OpTerm, Key: followedTerm.Instance[:], Value: epoch}
	case 2:
		return &oplog.Record{Op: oplog.OpDeclare, Key: []byte(DefaultName), Value: []byte{0}}
	}
	return &oplog.Record{Op: oplog.OpPut, Key: fmt.Append(nil, "k", n), Value: []byte("v")}
}

// scriptedBatch returns a frame that begins with a batch header.
func scriptedBatch(kind frame.Kind, h oplog.BatchHeader, rest []byte) []byte {
	body := make([]byte, oplog.BatchHeaderSize)
	h.Put(body)
	return frame.New(kind, append(body, rest...))
}

func scriptedRecords(first, last uint64) (records []byte) {
	for n := first; n <= last; n++ {
		records = scriptedRecord(n).Append(records)
	}
	return records
}

// scriptedLive returns a frame with records of the master's log.
func scriptedLive(first, last uint64) []byte {
	h := oplog.BatchHeader{Epoch: 1, First: first, Count: last - first + 1, Last: last}
	return scriptedBatch(frame.Live, h, scriptedRecords(first, last))
}

// scriptedEntries returns a frame of a snapshot, with the entries that these records have written.
func scriptedEntries(numbers ...uint64) []byte {
	var body []byte
	for _, n := range numbers {
		body = scriptedRecord(n).Append(binary.BigEndian.AppendUint64(body, n))
	}
	return frame.New(frame.Snapshot, body)
}

// scriptedSnapshotEnd returns the frame that names the last record of a snapshot.
func scriptedSnapshotEnd(last uint64) []byte {
	return frame.New(frame.Snapped, binary.BigEndian.AppendUint64(nil, last))
}

// scriptedWelcome returns the welcome of a peer that has the master's log up to a record.
func scriptedWelcome(id byte, last uint64) welcome {
	return welcome{
		instance:   InstanceID{id},
		name:       fmt.Sprint("peer ", id),
		term:       followedTerm,
		lastRecord: last,
		history:    []termSpan{{followedTerm, 1}},
	}
}

// scriptedSnapshotWelcome is like scriptedWelcome, and announces a snapshot that can be resumed.
func scriptedSnapshotWelcome(id byte, last uint64) welcome {
	w := scriptedWelcome(id, last)
	w.snapshot = true
	w.snapshotBase = last
	w.resumesSnapshot = true
	w.entries = last - 2
	w.caches = []cacheDeclaration{{name: DefaultName}}
	return w
}

// copyUpTo adds the next records of the master's log to the cache's copy.
func (s *scriptedCache) copyUpTo(last uint64) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	first := s.local.log.Last() + 1
	if err := s.local.applyRecords(scriptedRecords(first, last), last-first+1); err != nil {
		s.t.Error(err)
	}
}

// welcomedBy returns a session whose handshake has ended with w, and the peer's end of that session.
func (s *scriptedCache) welcomedBy(mode streamMode, w welcome, steps ...peerStep) (*session, *scriptedConn) {
	peer := newScriptedConn(steps...)
	conn := secure.NewConn(peer, false)
	return &session{
		conn:       conn,
		frames:     frame.NewReader(conn, oplog.MaxFrame),
		addr:       scriptedAddr(w.instance[0]),
		hello:      s.newHello(mode, followedTerm),
		lastUsedAt: time.Now(),
		welcome:    w,
	}, peer
}

// openStream makes a new session the cache's stream, and returns the peer's end. The test then calls handle.
func (s *scriptedCache) openStream(mode streamMode, w welcome) *scriptedConn {
	s.t.Helper()
	link, peer := s.welcomedBy(mode, w)
	s.attachStream(link)
	if err := s.requestCopy(link); err != nil {
		s.t.Fatal(err)
	}
	return peer
}

// handle passes a frame to the cache as if it had arrived on the open stream.
func (s *scriptedCache) handle(whole []byte) (diverged []*divergedEntry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kind := frame.Kind(whole[frame.HeaderSize-1])
	_, diverged, err = s.handleFrame(s.stream.conn, kind, whole[frame.HeaderSize:])
	return diverged, err
}

func (s *scriptedCache) mustHandle(frames ...[]byte) {
	s.t.Helper()
	for _, whole := range frames {
		if _, err := s.handle(whole); err != nil {
			s.t.Fatal(err)
		}
	}
}

// limitToLargeEntries lowers the memory limit for entries to a little more than n of those that addLargeEntries adds.
func (s *scriptedCache) limitToLargeEntries(n int64) {
	s.cfg.MaxBytes = s.cfg.RingBytes + 2*(n*entryMemory(2, scriptedLargeValue)+1000)
}

const scriptedLargeValue = 10 << 10

func addLargeEntries(r *replica, count uint64) {
	for n := range count {
		r.tables[0].set(nil, fmt.Sprint("l", n), make([]byte, scriptedLargeValue), n+1, 0, false)
	}
}

// followedTerm is the term of the master in these tests.
var followedTerm = Reign{Epoch: 1, Instance: InstanceID{9}}

// mustPromote makes the cache master, and returns its term.
func (s *scriptedCache) mustPromote(epoch uint64) Reign {
	s.t.Helper()
	term := Reign{epoch, s.Instance()}
	if err := s.Promote(term); err != nil {
		s.t.Fatal(err)
	}
	return term
}

// expectPull makes a peer offer the master's log up to a record, and send all of it from the record first on.
func (s *scriptedCache) expectPull(id byte, first, last uint64) *scriptedConn {
	records := peerSends(scriptedLive(first, last), frame.New(frame.End, nil))
	return s.expectDial(id, peerWelcomes(scriptedWelcome(id, last)), records)
}

func (s *scriptedCache) wantLogged(text string, want int) {
	s.t.Helper()
	if got := strings.Count(s.log.String(), text); got != want {
		s.t.Errorf("%q was logged %d times, want %d; the log is:\n%s", text, got, want, s.log)
	}
}

// newInterruptedSlave returns a slave whose stream has broken after the entries 3, 4 and 5 of a snapshot.
func newInterruptedSlave(t *testing.T) *scriptedCache {
	s := newScriptedCache(t)
	s.openStream(modeFollow, scriptedSnapshotWelcome(scriptedMaster, 6))
	s.mustHandle(scriptedEntries(3, 4, 5))
	s.streamClosed(s.stream.conn)
	return s
}

// acknowledged returns the record numbers in the acks that the cache has sent.
func (c *scriptedConn) acknowledged() (numbers []uint64) {
	for _, body := range c.received(frame.Ack) {
		numbers = append(numbers, binary.BigEndian.Uint64(body))
	}
	return numbers
}
