package cache

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// steppedTimeout is the Config.SocketTimeout that newSteppedCache sets.
const steppedTimeout = 200 * time.Millisecond

// newSteppedCache is openCache for a future master whose slaves the test plays step by step. It has to be called in a
// bubble of package synctest, so that its clock moves only when the test sleeps. If the cache is durable, the test
// plays its disk too; see [instance.syncDisk].
func newSteppedCache(t *testing.T, options ...func(*Config)) *instance {
	t.Helper()
	var isDurable bool
	m := openCache(t, withID(100), withLogOfOneMiB, withDefaultSpec(Spec{Eternal: true}), func(cfg *Config) {
		cfg.Name = "master"
		cfg.MaxInFlight = 100
		cfg.SocketTimeout = steppedTimeout
		combined(options...)(cfg)

		// Open would require a directory for a durable cache.
		isDurable = cfg.Durable
		cfg.Durable = false
	})

	m.cfg.Now = m.uptime
	if isDurable {
		m.cfg.Durable = true
		m.rule = ruleOf(&m.cfg)
		m.attachDisk()
	}

	// The master uses an uptime of 0 for "never".
	time.Sleep(time.Minute)
	return m
}

// newSteppedMaster returns the master of epoch 1. With Config.Quorum, it needs the vote of slave 1 beside its own.
func newSteppedMaster(t *testing.T, changes ...func(*Config)) *instance {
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

// asNonCandidate makes a hello that of a slave which never becomes master.
func asNonCandidate(h *hello) { h.memoryLimit = 0 }

// attachDisk gives the master a disk that has synced nothing yet.
func (i *instance) attachDisk() { i.disk = &disk{wake: newSignal(), syncedReplica: i.local} }

// syncDisk reports the whole log as synced.
func (i *instance) syncDisk() {
	i.withReplica(func(r *replica) {
		i.disk.syncedUpTo = r.log.Last()
		i.releaseCommitted()
	})
}

// helloOf returns the hello of a peer that has the whole log.
func (i *instance) helloOf(id byte, changes ...func(*hello)) *hello {
	h := &hello{
		cluster:     clusterTag(i.cfg.Cluster),
		instance:    InstanceID{id},
		name:        "peer",
		lastRecord:  i.Pos().N,
		history:     i.local.terms,
		memoryLimit: i.cfg.entryMemoryLimit(),
	}
	for _, change := range changes {
		if change != nil {
			change(h)
		}
	}
	return h
}

// connectAs opens a stream of any kind, over a scriptedConn.
func (i *instance) connectAs(kind connKind, id byte, changes ...func(*hello)) *follower {
	i.t.Helper()
	f, _, err := i.addFollower(secure.NewConn(newScriptedConn(), false), i.helloOf(id, changes...), kind)
	if err != nil {
		i.t.Fatal(err)
	}
	return f
}

// connectSlave opens the stream of a slave that has not sent an ack yet.
func (i *instance) connectSlave(id byte, changes ...func(*hello)) *follower {
	i.t.Helper()
	return i.connectAs(connSlave, id, changes...)
}

// slaveInSync returns a new slave that is in sync and has acknowledged the whole log.
func (i *instance) slaveInSync(id byte, changes ...func(*hello)) *follower {
	i.t.Helper()
	f := i.connectSlave(id, changes...)
	i.ackAll(f)
	i.ackAll(f) // The first ack may have added the list of the slaves in sync to the log.

	if !f.inSync {
		i.t.Fatal("a slave that has acknowledged the whole log is not in sync")
	}
	return f
}

// markSent moves the slave's stream to the end of the log, as if the sender had sent all records.
func (i *instance) markSent(f *follower) {
	i.withReplica(func(r *replica) { f.cursor = r.log.CursorAfter(r.log.Last()) })
}

// ackAll makes the slave receive and acknowledge the whole log.
func (i *instance) ackAll(f *follower) {
	i.markSent(f)
	i.ackUpTo(f, i.Pos().N)
}

// ackUpTo makes the slave acknowledge the records up to n.
func (i *instance) ackUpTo(f *follower, n uint64) { f.handleAck(n, 1, n) }

// beginPut is Put up to the point at which it waits. It returns the number of the record, and the group to wait for.
func (i *instance) beginPut(key, value string) (uint64, *commitGroup) {
	i.t.Helper()
	at, g, err := i.named().write(i.t.Context(), &putRequest{key: key, value: []byte(value), callerWaits: true})
	if err != nil {
		i.t.Fatal(err)
	}
	return at.N, g
}

func (i *instance) defaultTable() *table { return i.local.tableNamed(DefaultName) }

// addDivergedEntry adds a diverged entry to the default cache and to the log.
func (i *instance) addDivergedEntry(o divergedEntry) {
	i.t.Helper()
	rec := o.record(i.defaultTable().cacheIndex)
	if err := i.local.addDiverged(i.defaultTable(), rec, i.local.log.Append(rec)); err != nil {
		i.t.Fatal(err)
	}
}

// finishedDivergedOfSize returns a finished diverged entry of the default cache, with a value of the given size.
func finishedDivergedOfSize(key string, size int) divergedEntry {
	id := divergedID{table: DefaultName, key: key, term: Reign{Epoch: 1, Instance: InstanceID{50}}}
	return divergedEntry{divergedID: id, value: make([]byte, size), originalRecord: 1}
}

// countRecords returns how many records in the log have this operation.
func (i *instance) countRecords(op oplog.Op) (count int) {
	for read := uint64(0); read < i.local.log.Last(); {
		read = i.local.log.Scan(read, func(rec *oplog.Record, _ uint64) {
			if rec.Op == op {
				count++
			}
		})
	}
	return count
}

// takeSignal reports whether the signal was raised, and lowers it.
func (*instance) takeSignal(s signal) bool {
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
func (i *instance) startCall(call func(context.Context) error) steppedCall {
	ctx, cancel := context.WithCancel(i.t.Context())
	c := steppedCall{t: i.t, cancel: cancel, result: make(chan error, 1)}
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

// connOf returns the connection of a stream that connectAs has opened.
func connOf(f *follower) *scriptedConn { return f.conn.Conn.(*scriptedConn) }

// readerOf returns a reader of the given frames.
func readerOf(frames ...[]byte) *frame.Reader {
	return frame.NewReader(bytes.NewReader(bytes.Join(frames, nil)), oplog.MaxFrame)
}

// adoptingMaster is a master of epoch 2 whose log the test writes through a storeCopy.
type adoptingMaster struct {
	storeCopy
	cache *instance
}

func newAdoptingMaster(t *testing.T, changes ...func(*Config)) adoptingMaster {
	t.Helper()
	c := openCache(t, withDefaultSpec(Spec{Eternal: true}), combined(changes...), func(cfg *Config) {
		cfg.Instance = termOfEpoch(2).Instance
	})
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

	if err := m.cache.adoptDiverged(InstanceID{}, body); err != nil {
		m.t.Fatal(err)
	}
}

// adoptPending does the periodic work on diverged entries once.
func (m adoptingMaster) adoptPending() {
	m.cache.mu.Lock()
	defer m.cache.mu.Unlock()
	m.cache.adoptPendingDiverged()
}

// letPass lets time pass, and then updates the state of the commits. Unlike watchSlaves, it drops no slave.
func (i *instance) letPass(d time.Duration) {
	time.Sleep(d)
	i.withReplica(func(*replica) { i.releaseCommitted() })
}

// putSized writes a value of the given size, which is no message.
func (i *instance) putSized(key string, size int, inFlight bool) {
	i.t.Helper()
	i.write(strings.Repeat("v", size), inFlight, key)
}

// frameOfNumbers returns a frame whose body consists of the given numbers.
func frameOfNumbers(kind frame.Kind, numbers ...uint64) []byte {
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

// sendRestOfSnapshot makes and decodes the remaining frames of a snapshot.
func (i *instance) sendRestOfSnapshot(f *follower) (s steppedSnapshot) {
	i.t.Helper()
	i.mu.Lock()
	defer i.mu.Unlock()

	for f.snapshot != nil {
		var err error
		switch out := f.nextSnapshotFrame(); out.kind {
		case frame.Snapshot:
			err = s.addFrame(out.body)
		case frame.Gone:
			s.gone, err = parseRecordNumbers(s.gone, out.body)
		}
		if err != nil {
			i.t.Fatal(err)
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

// withLeaseOfAnHour gives the master a lease that ends at an uptime of one hour.
func withLeaseOfAnHour(cfg *Config) { cfg.Lease = func() time.Duration { return time.Hour } }

// These name the arguments of follower.nextFrame.
const (
	pingIsDue, noPingDue     = true, false
	flushBatch, letBatchFill = true, false
)
