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
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/cache/pullrule"
)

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

// scriptedConn is a connection to a peer that performs its steps, and then hangs up. It keeps what the cache writes. It
// records deadlines, but does not enforce them.
type scriptedConn struct {
	net.Conn

	steps  []peerStep
	unread []byte

	mu            sync.Mutex // guards the fields of this group
	readDeadline  time.Time
	writeDeadline time.Time
	written       []byte
	failNextWrite bool // makes the next write return errScriptedWrite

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
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.failNextWrite {
		c.failNextWrite = false
		return 0, errScriptedWrite
	}

	c.written = append(c.written, b...)
	return len(b), nil
}

func (c *scriptedConn) SetDeadline(time.Time) error { return nil }

func (c *scriptedConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return nil
}

func (c *scriptedConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return nil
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

// takeFrames waits until the sender is blocked, and returns the kinds of the frames that it has written since the last
// call.
func (c *scriptedConn) takeFrames() (kinds []frame.Kind) {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()

	frames := readerOf(c.written)
	c.written = nil
	for {
		kind, _, err := frames.Next()
		if err != nil {
			return kinds
		}
		kinds = append(kinds, kind)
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

// scriptedMaster is the id of the master of followedTerm.
const scriptedMaster = 9

// These are the ids of other scripted peers. The cache under test has the id 1.
const peer2, peer3, peer4 = 2, 3, 4

// addrOfPeer returns the address of a peer on a gossipNet.
func addrOfPeer(id byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, id}), gossipPort)
}

// expectDial makes a peer accept one more connection. A peer refuses the connections that it does not expect.
func (i *instance) expectDial(id byte, steps ...peerStep) *scriptedConn {
	conn := newScriptedConn(steps...)
	i.expectDialOn(id, conn)
	return conn
}

func (i *instance) expectDialOn(id byte, conn net.Conn) {
	i.network.mu.Lock()
	defer i.network.mu.Unlock()
	i.network.expected[addrOfPeer(id)] = append(i.network.expected[addrOfPeer(id)], conn)
}

// scriptedNetwork is a Network on which a cache reaches only the connections that the test has prepared.
type scriptedNetwork struct {
	Network
	began time.Time

	mu       sync.Mutex // guards the fields below
	expected map[netip.AddrPort][]net.Conn
	dialedAt map[netip.AddrPort][]time.Duration
}

func newScriptedNetwork() *scriptedNetwork {
	return &scriptedNetwork{
		Network:  newGossipNet().host(1),
		began:    time.Now(),
		expected: map[netip.AddrPort][]net.Conn{},
		dialedAt: map[netip.AddrPort][]time.Duration{},
	}
}

func (n *scriptedNetwork) Dial(_ context.Context, to netip.AddrPort) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialedAt[to] = append(n.dialedAt[to], time.Since(n.began))

	conns := n.expected[to]
	if len(conns) == 0 {
		return nil, syscall.ECONNREFUSED
	}
	n.expected[to] = conns[1:]
	return conns[0], nil
}

// dials returns the times at which the cache has dialled a peer.
func (i *instance) dials(id byte) []time.Duration {
	i.network.mu.Lock()
	defer i.network.mu.Unlock()
	return slices.Clone(i.network.dialedAt[addrOfPeer(id)])
}

func (i *instance) wantDials(id byte, want int) {
	i.t.Helper()
	if got := len(i.dials(id)); got != want {
		i.t.Errorf("peer %d was dialled %d times, want %d", id, got, want)
	}
}

// meetByGossip makes gossip list these peers. It runs real gossip until they have joined, and keeps the list of
// members.
func (i *instance) meetByGossip(n *gossipNet, ids ...byte) {
	i.t.Helper()
	own := gossipStart(i.t, n.host(1), 1, nil)
	for _, id := range ids {
		peer := gossipStart(i.t, n.host(id), id, gossipPeers(addrOfPeer(1).String()))
		defer peer.stop()
	}

	passTime(2 * time.Second)
	own.wantSees(ids...)
	own.stop()
	i.gossip = own.gossip
}

// runLoop runs one of the cache's loops until the test ends.
func (i *instance) runLoop(loop func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { loop(i.t.Context()) })
	i.t.Cleanup(running.Wait)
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

// frameOfRecords returns a frame with records of the master's log.
func frameOfRecords(first, last uint64) []byte {
	h := oplog.BatchHeader{Epoch: 1, First: first, Count: last - first + 1, Last: last}
	return scriptedBatch(frame.Live, h, scriptedRecords(first, last))
}

// frameOfEntries returns a frame of a snapshot, with the entries that these records have written.
func frameOfEntries(numbers ...uint64) []byte {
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

// welcomeWithLogUpTo returns the welcome of a peer that has the master's log up to a record.
func welcomeWithLogUpTo(id byte, last uint64) welcome {
	return welcome{
		instance:   InstanceID{id},
		name:       fmt.Sprint("peer ", id),
		term:       followedTerm,
		lastRecord: last,
		history:    []termSpan{{followedTerm, 1}},
	}
}

// welcomeWithSnapshotAt is like welcomeWithLogUpTo, and announces a snapshot that can be resumed.
func welcomeWithSnapshotAt(id byte, last uint64) welcome {
	w := welcomeWithLogUpTo(id, last)
	w.snapshot = true
	w.snapshotBase = last
	w.resumesSnapshot = true
	w.entries = last - 2
	w.caches = []cacheDeclaration{{name: DefaultName}}
	return w
}

// copyUpTo adds the next records of the master's log to the cache's copy.
func (i *instance) copyUpTo(last uint64) {
	i.t.Helper()
	i.mu.Lock()
	defer i.mu.Unlock()

	first := i.local.log.Last() + 1
	if err := i.local.applyRecords(scriptedRecords(first, last), last-first+1); err != nil {
		i.t.Error(err)
	}
}

// welcomedBy returns a session whose handshake has ended with w, and the peer's end of that session.
func (i *instance) welcomedBy(mode streamMode, w welcome, steps ...peerStep) (*session, *scriptedConn) {
	peer := newScriptedConn(steps...)
	conn := secure.NewConn(peer, false)
	return &session{
		conn:       conn,
		frames:     frame.NewReader(conn, oplog.MaxFrame),
		addr:       addrOfPeer(w.instance[0]),
		hello:      i.newHello(mode, followedTerm),
		lastUsedAt: time.Now(),
		welcome:    w,
	}, peer
}

// openStream makes a new session the cache's stream, and returns the peer's end. The test then calls handle.
func (i *instance) openStream(mode streamMode, w welcome) *scriptedConn {
	i.t.Helper()
	link, peer := i.welcomedBy(mode, w)
	i.attachStream(link)
	if err := i.requestCopy(link); err != nil {
		i.t.Fatal(err)
	}
	return peer
}

// handle passes a frame to the cache as if it had arrived on the open stream.
func (i *instance) handle(whole []byte) (diverged []*divergedEntry, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	kind := frame.Kind(whole[frame.HeaderSize-1])
	_, diverged, err = i.handleFrame(i.stream.conn, kind, whole[frame.HeaderSize:])
	return diverged, err
}

func (i *instance) mustHandle(frames ...[]byte) {
	i.t.Helper()
	for _, whole := range frames {
		if _, err := i.handle(whole); err != nil {
			i.t.Fatal(err)
		}
	}
}

// limitToLargeEntries lowers the memory limit for entries to a little more than n of those that addLargeEntries adds.
func (i *instance) limitToLargeEntries(n int64) {
	i.cfg.MaxBytes = i.cfg.RingBytes + 2*(n*entryMemory(2, scriptedLargeValue)+1000)
}

const scriptedLargeValue = 10 << 10

func addLargeEntries(r *replica, count uint64) {
	for n := range count {
		r.tables[0].set(nil, fmt.Sprint("l", n), make([]byte, scriptedLargeValue), n+1, 0, false)
	}
}

// followedTerm is the term of the master in these tests.
var followedTerm = Reign{Epoch: 1, Instance: InstanceID{9}}

// expectPull makes a peer offer the master's log up to a record, and send all of it from the record first on.
func (i *instance) expectPull(id byte, first, last uint64) *scriptedConn {
	records := peerSends(frameOfRecords(first, last), frame.New(frame.End, nil))
	return i.expectDial(id, peerWelcomes(welcomeWithLogUpTo(id, last)), records)
}

func (i *instance) wantLogged(text string, want int) {
	i.t.Helper()
	if got := strings.Count(i.log.String(), text); got != want {
		i.t.Errorf("%q was logged %d times, want %d; the log is:\n%s", text, got, want, i.log)
	}
}

// newInterruptedSlave returns a slave whose stream has broken after the entries 3, 4 and 5 of a snapshot.
func newInterruptedSlave(t *testing.T) *instance {
	s := openCache(t, withID(1))
	s.openStream(modeFollow, welcomeWithSnapshotAt(scriptedMaster, 6))
	s.mustHandle(frameOfEntries(3, 4, 5))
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
