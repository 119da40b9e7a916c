package cache

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/gossip"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// steppedTimeout is the Config.SocketTimeout of a steppedMaster.
const steppedTimeout = 200 * time.Millisecond

// steppedMaster is a master without sockets, files or goroutines. The test plays its slaves and its disk step by step.
// It has to be used in a bubble of package synctest, so that its clock moves only when the test sleeps.
type steppedMaster struct{ *instance }

// runStepped runs a subtest in a bubble of its own.
func runStepped(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// newSteppedCache returns a steppedMaster that is not promoted yet. Its cache is asynchronous unless a change says
// otherwise. A nil change is ignored.
func newSteppedCache(t *testing.T, changes ...func(*Config)) steppedMaster {
	cfg := Config{
		Cluster:       "test",
		Name:          "master",
		Instance:      InstanceID{100},
		Caches:        []Spec{{Name: DefaultName, Eternal: true}},
		MaxBytes:      lowestMaxBytes,
		RingBytes:     1 << 20,
		MaxInFlight:   100,
		SocketTimeout: steppedTimeout,
		OnEvent:       func(Event) {},
	}
	for _, change := range changes {
		if change != nil {
			change(&cfg)
		}
	}

	c := newCache(cfg)
	c.gossip = new(gossip.Gossip)
	c.cfg.Now = c.uptime
	m := steppedMaster{&instance{Cache: c, t: t}}
	if cfg.Durable {
		m.attachDisk()
	}

	// The master uses an uptime of 0 for "never".
	time.Sleep(time.Minute)
	return m
}

// newSteppedMaster returns the master of epoch 1. With Config.Quorum, it needs the vote of slave 1 beside its own.
func newSteppedMaster(t *testing.T, changes ...func(*Config)) steppedMaster {
	t.Helper()
	m := newSteppedCache(t, changes...)
	if m.cfg.Quorum {
		m.SetVoters(steppedVoters())
	}
	m.promote(1)
	return m
}

// steppedVoters returns a quorum of two, which are the master and slave 1.
func steppedVoters() Voters {
	return Voters{Seq: 1, Quorum: 2, Own: 1, Slaves: map[InstanceID]int{{1}: 1}}
}

// steppedDurable is byQuorum with commits on a disk that the test plays.
func steppedDurable(cfg *Config) {
	byQuorum(cfg)
	cfg.Durable = true
}

// steppedWitness makes a hello that of a slave which never becomes master.
func steppedWitness(h *hello) { h.memoryLimit = 0 }

// attachDisk gives the master a disk that has synced nothing yet.
func (m steppedMaster) attachDisk() { m.disk = &disk{wake: newSignal(), syncedReplica: m.local} }

// syncDisk reports the whole log as synced.
func (m steppedMaster) syncDisk() {
	m.mu1(func(r *replica) {
		m.disk.syncedUpTo = r.log.Last()
		m.releaseCommitted()
	})
}

// helloOf returns the hello of a peer of this release that has the whole log.
func (m steppedMaster) helloOf(id byte, changes ...func(*hello)) *hello {
	h := &hello{
		cluster:        clusterTag(m.cfg.Cluster),
		instance:       InstanceID{id},
		name:           "peer",
		lastRecord:     m.Pos().N,
		history:        m.local.terms,
		canResume:      true,
		memoryLimit:    m.cfg.entryMemoryLimit(),
		acceptsDeltas:  true,
		shrinksEntries: true,
	}
	for _, change := range changes {
		if change != nil {
			change(h)
		}
	}
	return h
}

// connectAs opens a stream of any kind, over a steppedConn.
func (m steppedMaster) connectAs(kind connKind, id byte, changes ...func(*hello)) *follower {
	m.t.Helper()
	f, _, err := m.addFollower(secure.NewConn(new(steppedConn), false), m.helloOf(id, changes...), kind)
	if err != nil {
		m.t.Fatal(err)
	}
	return f
}

// connectSlave opens the stream of a slave that has not sent an ack yet.
func (m steppedMaster) connectSlave(id byte, changes ...func(*hello)) *follower {
	m.t.Helper()
	return m.connectAs(connSlave, id, changes...)
}

// slaveInSync returns a new slave that is in sync and has acknowledged the whole log.
func (m steppedMaster) slaveInSync(id byte, changes ...func(*hello)) *follower {
	m.t.Helper()
	f := m.connectSlave(id, changes...)
	m.ackAll(f)
	m.ackAll(f) // The first ack may have added the list of the slaves in sync to the log.

	if !f.inSync {
		m.t.Fatal("a slave that has acknowledged the whole log is not in sync")
	}
	return f
}

// markSent moves the slave's stream to the end of the log, as if the sender had sent all records.
func (m steppedMaster) markSent(f *follower) {
	m.mu1(func(r *replica) { f.cursor = r.log.CursorAfter(r.log.Last()) })
}

// ackAll makes the slave receive and acknowledge the whole log.
func (m steppedMaster) ackAll(f *follower) {
	m.markSent(f)
	m.ackUpTo(f, m.Pos().N)
}

// ackUpTo makes the slave acknowledge the records up to n.
func (m steppedMaster) ackUpTo(f *follower, n uint64) { f.handleAck(n, 1, n) }

// beginPut is Put up to the point at which it waits. It returns the number of the record, and the group to wait for.
func (m steppedMaster) beginPut(key, value string) (uint64, *commitGroup) {
	m.t.Helper()
	at, g, err := m.named().write(m.t.Context(), &putRequest{key: key, value: []byte(value), callerWaits: true})
	if err != nil {
		m.t.Fatal(err)
	}
	return at.N, g
}

// cacheNamed returns one of the named caches.
func (m steppedMaster) cacheNamed(name string) *Named {
	m.t.Helper()
	n, err := m.Named(name)
	if err != nil {
		m.t.Fatal(err)
	}
	return n
}

func (m steppedMaster) defaultTable() *table { return m.local.tableNamed(DefaultName) }

// addDivergedEntry adds a diverged entry to the default cache and to the log.
func (m steppedMaster) addDivergedEntry(o divergedEntry) {
	m.t.Helper()
	rec := o.record(m.defaultTable().cacheIndex)
	if err := m.local.addDiverged(m.defaultTable(), rec, m.local.log.Append(rec)); err != nil {
		m.t.Fatal(err)
	}
}

// steppedDiverged returns a finished diverged entry of the default cache, with a value of the given size.
func steppedDiverged(key string, size int) divergedEntry {
	id := divergedID{table: DefaultName, key: key, term: Reign{Epoch: 1, Instance: InstanceID{50}}}
	return divergedEntry{divergedID: id, value: make([]byte, size), originalRecord: 1}
}

// takeEvents empties the queue of events, and returns those of one type.
func (m steppedMaster) takeEvents(typ EventType) (taken []Event) {
	q := m.Cache.events
	q.mu.Lock()
	defer q.mu.Unlock()

	for _, e := range q.queue {
		if e.Type == typ {
			taken = append(taken, e)
		}
	}
	q.queue = nil
	return taken
}

// wantEvents checks how many events of a type were emitted since the queue was last emptied, and empties it.
func (m steppedMaster) wantEvents(typ EventType, want int, when string) {
	m.t.Helper()
	if got := m.takeEvents(typ); len(got) != want {
		m.t.Errorf("%s there are %d events %v, want %d", when, len(got), typ, want)
	}
}

// countRecords returns how many records in the log have this operation.
func (m steppedMaster) countRecords(op oplog.Op) (count int) {
	for read := uint64(0); read < m.local.log.Last(); {
		read = m.local.log.Scan(read, func(rec *oplog.Record, _ uint64) {
			if rec.Op == op {
				count++
			}
		})
	}
	return count
}

// takeSignal reports whether the signal was raised, and lowers it.
func (steppedMaster) takeSignal(s signal) bool {
	select {
	case <-s:
		return true
	default:
		return false
	}
}

// steppedCall is a call that runs on a goroutine of its own.
type steppedCall struct {
	t      *testing.T
	cancel func()
	result chan error
}

// startCall starts a call, and returns when that has ended or is blocked.
func (m steppedMaster) startCall(call func(context.Context) error) steppedCall {
	ctx, cancel := context.WithCancel(m.t.Context())
	c := steppedCall{t: m.t, cancel: cancel, result: make(chan error, 1)}
	go func() { c.result <- call(ctx) }()
	synctest.Wait()
	return c
}

// wantBlocked checks that the call has not returned.
func (c steppedCall) wantBlocked() {
	c.t.Helper()
	synctest.Wait()
	if len(c.result) > 0 {
		c.t.Fatalf("the call has returned %v, want it to wait", <-c.result)
	}
}

// wantResult checks that the call has returned this error, without any further time passing.
func (c steppedCall) wantResult(want error) {
	c.t.Helper()
	synctest.Wait()
	if len(c.result) == 0 {
		c.t.Fatalf("the call still waits, want the result %v", want)
	}
	if err := <-c.result; !errors.Is(err, want) {
		c.t.Fatalf("the call has returned %v, want %v", err, want)
	}
}

// steppedConn is a connection in memory that records what is written to it. It never blocks, and has no input.
type steppedConn struct {
	net.Conn
	writeErr                    error
	readDeadline, writeDeadline time.Time

	mu     sync.Mutex // guards output
	output bytes.Buffer
}

// steppedConnOf returns the connection of a stream that steppedMaster.connectAs has opened.
func steppedConnOf(f *follower) *steppedConn { return f.conn.Conn.(*steppedConn) }

func (c *steppedConn) Read([]byte) (int, error) { return 0, io.EOF }

func (c *steppedConn) Close() error { return nil }

func (c *steppedConn) SetDeadline(time.Time) error { return nil }

func (c *steppedConn) Write(b []byte) (int, error) {
	if c.writeErr != nil {
		return 0, c.writeErr
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.output.Write(b)
}

func (c *steppedConn) SetReadDeadline(t time.Time) error {
	c.readDeadline = t
	return nil
}

func (c *steppedConn) SetWriteDeadline(t time.Time) error {
	c.writeDeadline = t
	return nil
}

// takeFrames waits until the sender is blocked, and returns the kinds of the frames that it has written since the last
// call.
func (c *steppedConn) takeFrames() (kinds []frame.Kind) {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()

	r := frame.NewReader(&c.output, oplog.MaxFrame)
	for {
		kind, _, err := r.Next()
		if err != nil {
			return kinds
		}
		kinds = append(kinds, kind)
	}
}

// steppedReader returns a reader of the given frames.
func steppedReader(frames ...[]byte) *frame.Reader {
	return frame.NewReader(bytes.NewReader(bytes.Join(frames, nil)), oplog.MaxFrame)
}

// adoptingMaster is a master of epoch 2 without sockets or goroutines. Its events stay in the queue.
type adoptingMaster struct {
	storeCopy
	cache *Cache
}

func newAdoptingMaster(t *testing.T, changes ...func(*Config)) adoptingMaster {
	t.Helper()
	cfg := storeConfig(changes...)
	cfg.Instance = storeTerm(2).Instance
	cfg.OnEvent = func(Event) {}

	c := newCache(cfg)
	c.isMaster = true
	c.writable = true

	m := adoptingMaster{storeCopy{c.local, t}, c}
	m.beginLog(2)
	return m
}

// adopt passes diverged entries to the master, as a slave does.
func (m adoptingMaster) adopt(all ...*divergedEntry) {
	m.t.Helper()
	var body []byte
	for _, o := range all {
		body = o.append(body)
	}

	if err := m.cache.adoptDiverged(body); err != nil {
		m.t.Fatal(err)
	}
}

// adoptPending does the periodic work on diverged entries once.
func (m adoptingMaster) adoptPending() {
	m.cache.mu.Lock()
	defer m.cache.mu.Unlock()
	m.cache.adoptPendingDiverged()
}

// emitted returns the queued events of one type.
func (m adoptingMaster) emitted(typ EventType) []Event {
	return slices.DeleteFunc(slices.Clone(m.cache.events.queue), func(e Event) bool { return e.Type != typ })
}

// letPass lets time pass, and then updates the state of the commits. Unlike watchSlaves, it drops no slave.
func (m steppedMaster) letPass(d time.Duration) {
	time.Sleep(d)
	m.mu1(func(*replica) { m.releaseCommitted() })
}

// putSized writes a value of the given size, which is no message.
func (m steppedMaster) putSized(key string, size int, inFlight bool) {
	m.t.Helper()
	m.write(strings.Repeat("v", size), inFlight, key)
}

// steppedFrame returns a frame whose body consists of the given numbers.
func steppedFrame(kind frame.Kind, numbers ...uint64) []byte {
	var body []byte
	for _, n := range numbers {
		body = binary.BigEndian.AppendUint64(body, n)
	}
	return frame.New(kind, body)
}

// steppedSnapshot is what the receiver of a snapshot gets.
type steppedSnapshot struct {
	frames  int      // number of frames with entries
	keys    []string // keys of the entries, current or diverged, in the order of sending
	numbers []uint64 // the record number of each key
	gone    []uint64 // the listed numbers whose entries no longer exist
}

// finishSnapshot makes and decodes the remaining frames of a snapshot.
func (m steppedMaster) finishSnapshot(f *follower) (s steppedSnapshot) {
	m.t.Helper()
	m.Cache.mu.Lock()
	defer m.Cache.mu.Unlock()

	for f.snapshot != nil {
		var err error
		switch out := f.nextSnapshotFrame(); out.kind {
		case frame.Snapshot:
			err = s.addFrame(out.body)
		case frame.Gone:
			s.gone, err = parseRecordNumbers(s.gone, out.body)
		}
		if err != nil {
			m.t.Fatal(err)
		}
	}
	return s
}

// addFrame decodes the body of a frame.Snapshot.
func (s *steppedSnapshot) addFrame(body []byte) (err error) {
	s.frames++
	for len(body) > 0 {
		s.numbers = append(s.numbers, binary.BigEndian.Uint64(body))

		var rec oplog.Record
		if body, err = rec.Parse(body[8:]); err != nil {
			return err
		}
		s.keys = append(s.keys, string(rec.Key))
	}
	return nil
}

// steppedLease gives the master a lease that ends at an uptime of one hour.
func steppedLease(cfg *Config) { cfg.Lease = func() time.Duration { return time.Hour } }
