package cache

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A few large values can fill the log between two of the periodic checks, so each of them checks the slaves' lag.
func TestLargePutIsThrottledBetweenThePeriodicChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openCache(t).Cache
		c.followers[&follower{cache: c}] = struct{}{} // This slave has acknowledged nothing.

		// A value counts as large from a 64th of the log's limit. Sixty of them fill the log.
		large := int(c.local.log.Limit / 64)
		for range 60 {
			c.local.log.Append(&oplog.Record{Op: oplog.OpPut, Value: make([]byte, large)})
		}

		for size, want := range map[int]bool{large: true, large - 1: false} {
			if slowed, _ := c.shouldThrottle(size); slowed != want {
				t.Errorf("a put of %d bytes is throttled: %v, want %v", size, slowed, want)
			}
		}
	})
}

func TestMalformedFrameFromASlaveEndsItsStream(t *testing.T) {
	for name, c := range map[string]struct {
		input []byte
		want  error
	}{
		"end of the input":     {nil, io.EOF},
		"short ack":            {frameOfNumbers(frame.Ack, 1), errMalformed},
		"short nack":           {frameOfNumbers(frame.Nack, 1), errMalformed},
		"short diverged entry": {frame.New(frame.Orphans, []byte{5}), errMalformed},
	} {
		runInBubble(t, name, func(t *testing.T) {
			f := newSteppedMaster(t).connectSlave(1)
			if err := f.readAcks(readerOf(c.input)); !errors.Is(err, c.want) || !f.closed {
				t.Errorf("error = %v, closed = %v, want %v and true", err, f.closed, c.want)
			}
		})
	}
}

func TestOnlyASlaveHasToKeepSendingFrames(t *testing.T) {
	for kind, want := range map[connKind]bool{connSlave: true, connNewMaster: false} {
		runInBubble(t, fmt.Sprint("kind=", kind), func(t *testing.T) {
			f := newSteppedMaster(t).connectAs(kind, 1)
			if err := f.readAcks(readerOf()); !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			if got := connOf(f).readDeadline.After(time.Now()); got != want {
				t.Errorf("reads from a receiver of kind %d time out: %v, want %v", kind, got, want)
			}
		})
	}
}

func TestDurableSlaveVotesOnlyForTheRecordsOnItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, byQuorum)
		f := m.connectSlave(1)
		last := m.Pos().N

		// The slave has received the last record, but has synced only the one before it.
		const clock = 1
		ack := frameOfNumbers(frame.Ack, last, clock, last-1)
		if err := f.readAcks(readerOf(ack)); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		if f.lastRecordVotedFor != last-1 {
			t.Errorf("the slave votes for record %d, want %d", f.lastRecordVotedFor, last-1)
		}
	})
}

// A slave rejects the master of epoch 2 with a nack, which names the term that the slave follows.
func TestNackDeposesOnlyAWritingMasterOfAnOlderTerm(t *testing.T) {
	for name, c := range map[string]struct {
		epoch  uint64
		sealed bool
		want   int
	}{
		"newer term":       {epoch: 3, want: 1},
		"older term":       {epoch: 1},
		"planned handover": {epoch: 3, sealed: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.promote(2)
			f := m.connectSlave(1)
			if c.sealed {
				m.Seal()
			}

			// The last two numbers are the id of the term's master.
			if err := f.readAcks(readerOf(frameOfNumbers(frame.Nack, c.epoch, 7, 7))); err != nil {
				t.Fatal(err)
			}
			m.wantNewEvents(EventDeposed, c.want, "after the nack")
		})
	}
}

// The log ends at record 3, and a peer that had record 2 acknowledges record n. An ignored ack leaves it at 2.
func TestAckCountsOnlyFromAnOpenSlaveAndWithinTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		kind     connKind
		closed   bool
		n, acked uint64
	}{
		"the last record":     {kind: connSlave, n: 3, acked: 3},
		"beyond the log":      {kind: connSlave, n: 4, acked: 2},
		"before the last ack": {kind: connSlave, n: 1, acked: 2},
		"closed stream":       {kind: connSlave, closed: true, n: 3, acked: 2},
		"peer that pulls":     {kind: connNewMaster, n: 3, acked: 2},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.connectAs(c.kind, 1) // It has the two records of the promotion.
			f.closed = c.closed
			m.put("k", "v")

			m.ackUpTo(f, c.n)
			if f.Acked != c.acked {
				t.Errorf("record %d counts as acknowledged, want %d", f.Acked, c.acked)
			}
		})
	}
}

func TestSlaveOwesAnAckUntilItHasAcknowledgedAllThatWasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.slaveInSync(1)
		first := m.writeRecord()
		m.writeRecord()
		m.markSent(f)

		m.ackUpTo(f, first.N)
		if f.unackedSince != m.uptime() {
			t.Errorf("after a partial ack the slave owes one since %v, want %v", f.unackedSince, m.uptime())
		}
		m.ackAll(f)
		if f.unackedSince != 0 {
			t.Errorf("after a full ack the slave owes one since %v, want 0", f.unackedSince)
		}
	})
}

func TestAckWakesOnlyASleepingSenderWithRecordsToSend(t *testing.T) {
	for name, c := range map[string]struct{ sleeps, newRecord, want bool }{
		"sleeping with a record": {sleeps: true, newRecord: true, want: true},
		"sleeping without one":   {sleeps: true},
		"busy":                   {newRecord: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.slaveInSync(1)
			if c.newRecord {
				m.writeRecord()
			}
			f.senderSleeps = c.sleeps
			f.wakeAtBytes = math.MaxInt64

			m.ackUpTo(f, f.Acked)
			if got := m.takeSignal(f.wake); got != c.want {
				t.Errorf("the sender was woken: %v, want %v", got, c.want)
			}
		})
	}
}

// wantSent checks the kinds of the frames that the sender has written since the last check.
func (i *instance) wantSent(f *follower, when string, want ...frame.Kind) {
	i.t.Helper()
	if got := connOf(f).takeFrames(); !slices.Equal(got, want) {
		i.t.Errorf("%s the sender has written frames of the kinds %v, want %v", when, got, want)
	}
}

func TestIdleStreamGetsAPingInEachInterval(t *testing.T) {
	for name, c := range map[string]struct {
		config   func(*Config)
		noCopy   bool
		interval time.Duration
	}{
		"synchronous":    {config: synchronous, interval: steppedTimeout / 4},
		"asynchronous":   {interval: time.Second},
		"without a copy": {noCopy: true, interval: time.Second},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			f := m.connectSlave(1, func(h *hello) { h.noCopy = c.noCopy })
			m.startCall(f.send)
			m.wantSent(f, "at the start", frame.Ping)

			for range 2 {
				time.Sleep(c.interval - 1)
				m.wantSent(f, "within the interval")
				time.Sleep(time.Nanosecond)
				m.wantSent(f, "after the interval", frame.Ping)
			}
		})
	}
}

func TestWriteDoesNotWakeTheSenderToASlaveWithoutACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectSlave(1, func(h *hello) { h.noCopy = true })
		m.put("k", "v")

		if got := f.nextFrame(noPingDue, letBatchFill).kind; got != 0 {
			t.Errorf("the next frame is of kind %d, want none", got)
		}

		// The sender goes to sleep, and the master checks its senders at the next write.
		f.senderSleeps = true
		m.wakeAtBytes = 0
		m.put("k", "v")
		if m.takeSignal(f.wake) {
			t.Error("a write has woken the sender")
		}
	})
}

func TestSenderEndsWithItsStream(t *testing.T) {
	runInBubble(t, "closed", func(t *testing.T) {
		m := newSteppedMaster(t)
		sender := m.startCall(m.connectSlave(1).send)
		sender.wantBlocked()
		m.Release()
		sender.wantResult(nil)
	})

	runInBubble(t, "failed write", func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectSlave(1)
		connOf(f).failNextWrite = true
		m.put("k", "v")
		m.startCall(f.send).wantResult(errScriptedWrite)
	})

	runInBubble(t, "complete pull", func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectAs(connNewMaster, 1)
		m.put("k", "v")
		m.startCall(f.send).wantResult(nil)
		m.wantSent(f, "for a pull", frame.Live, frame.End)
	})
}

// lingeringConn notes whether its unsent bytes are to be discarded.
type lingeringConn struct {
	*scriptedConn
	discards bool
}

func (c *lingeringConn) SetLinger(seconds int) error {
	c.discards = seconds == 0
	return nil
}

func TestFailedWriteDiscardsOnlyTheRestOfALargeEntry(t *testing.T) {
	for size, want := range map[int]bool{100: false, MaxValue: true} {
		synctest.Test(t, func(t *testing.T) {
			m := newSteppedMaster(t, byQuorum)
			f := m.connectSlave(1)
			m.markSent(f)
			m.write(string(make([]byte, size)), asFinished, "k")

			conn := &lingeringConn{scriptedConn: connOf(f)}
			conn.failNextWrite = true
			f.conn.Conn = conn
			m.startCall(f.send).wantResult(errScriptedWrite)
			if conn.discards != want {
				t.Errorf("the rest of %d bytes is discarded: %v, want %v", size, conn.discards, want)
			}
		})
	}
}

func TestSentFrameStartsTheTimeoutsForTheWriteAndTheAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectSlave(1)
		m.put("k", "v")

		m.startCall(f.send)
		if got := time.Until(connOf(f).writeDeadline); got != writeTimeout {
			t.Errorf("the write times out after %v, want %v", got, writeTimeout)
		}
		if f.unackedSince != m.uptime() {
			t.Errorf("the slave owes an ack since %v, want %v", f.unackedSince, m.uptime())
		}
	})
}

func TestSmallBatchBehindAnUnacknowledgedFrameIsSentAfterItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.slaveInSync(1)
		m.startCall(f.send)
		m.wantSent(f, "at the start", frame.Ping)

		m.put("k", "first")
		m.wantSent(f, "after the first put", frame.Live)

		m.put("k", "second")
		synctest.Wait()
		time.Sleep(maxBatchDelay - 1)
		m.wantSent(f, "within the delay")
		time.Sleep(time.Nanosecond)
		m.wantSent(f, "after the delay", frame.Live)
	})
}

func TestSenderSetsNoTimerUnlessItCollectsABatch(t *testing.T) {
	for name, connect := range map[string]func(*instance) *follower{
		"idle": func(m *instance) *follower { return m.slaveInSync(1) },
		"without a copy": func(m *instance) *follower {
			return m.connectSlave(1, func(h *hello) { h.noCopy = true })
		},
		"puts wait for an ack": func(m *instance) *follower {
			f := m.slaveInSync(1)
			m.beginPut("k", "v")
			return f
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, synchronous)
			f := connect(m)
			m.startCall(f.send)

			// The sender sets this field again if it wakes up.
			m.withReplica(func(*replica) { f.senderSleeps = false })
			time.Sleep(2 * maxBatchDelay)
			synctest.Wait()
			if f.senderSleeps {
				t.Error("the sender has woken up for nothing")
			}
		})
	}
}

func TestLargeValueInFlightIsSentAsADelta(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectSlave(1)
		m.putSized("k", 8<<10, asInFlight)

		m.startCall(f.send)
		m.wantSent(f, "after the write", frame.Repeat)
	})
}

func TestSnapshotFramesAlternateWithLogFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.put("k", "v")
		f := m.connectSlave(1, func(h *hello) { h.needsSnapshot = true })

		var got []frame.Kind
		for range 4 {
			m.put("k", "v")
			m.withReplica(func(*replica) { got = append(got, f.nextFrame(noPingDue, letBatchFill).kind) })
		}
		if want := []frame.Kind{frame.Live, frame.Snapshot, frame.Live, frame.Snapped}; !slices.Equal(got, want) {
			t.Errorf("the frames are of the kinds %v, want %v", got, want)
		}
	})
}

// One frame is unacknowledged when a new record is written. The sender keeps that record back until the batch is full,
// its delay is over, or a ping is due. If a caller waits, it does so only for a near slave and several writers.
func TestRecordsAreBatchedWhileAFrameIsUnacknowledged(t *testing.T) {
	for name, c := range map[string]struct {
		putWaits, severalWriters, isFar bool
		pingDue, flush                  bool
		size                            int
		sent                            bool
	}{
		"small batch":                     {size: 1},
		"small batch for a far slave":     {size: 1, isFar: true},
		"full batch":                      {size: batchBytes, sent: true},
		"small batch after its delay":     {size: 1, flush: true, sent: true},
		"small batch in place of a ping":  {size: 1, pingDue: true, sent: true},
		"one writer waits":                {size: 1, putWaits: true, sent: true},
		"several writers wait":            {size: 1, putWaits: true, severalWriters: true},
		"several writers and a far slave": {size: 1, putWaits: true, severalWriters: true, isFar: true, sent: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, synchronous)
			f := m.slaveInSync(1)
			f.isNear = !c.isFar
			m.quorum.hadSeveralWaiters = c.severalWriters
			m.writeRecord()
			if c.putWaits {
				m.beginPut("awaited", "v")
			}
			m.markSent(f)

			m.putSized("next", c.size, asFinished)
			if got := f.nextFrame(c.pingDue, c.flush).kind == frame.Live; got != c.sent {
				t.Errorf("the new record is sent: %v, want %v", got, c.sent)
			}
		})
	}
}

func TestCallerThatBeginsToWaitWakesTheSenderOfACollectedRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.slaveInSync(1)
		m.startCall(f.send)
		m.wantSent(f, "at the start", frame.Ping)

		m.put("k", "first")
		m.wantSent(f, "after the first put", frame.Live)

		m.put("k", "second")
		m.wantSent(f, "while nobody waits")
		m.startCall(m.Flush)
		m.wantSent(f, "when a caller waits", frame.Live)
	})
}

// One frame is unacknowledged, and no record follows it. The sender asks to be woken by the next write, and not only by
// a full batch.
func TestBatchDelayBeginsOnlyWithItsFirstRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.slaveInSync(1)
		m.writeRecord()
		m.markSent(f)

		f.nextFrame(noPingDue, letBatchFill)
		if f.wakeAtBytes != 0 {
			t.Errorf("without a new record the sender waits for %d bytes in the log, want any write", f.wakeAtBytes)
		}
	})
}

func TestSlaveThatTheLogHasOvertakenIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		f := m.connectSlave(1)
		m.local.log.Restart(m.Pos().N + 1)

		f.nextFrame(noPingDue, letBatchFill)
		m.wantNewEvents(EventBroken, 1, "after the cut")
		if !f.closed || m.counters.Cuts != 1 {
			t.Errorf("closed = %v with %d cuts, want true and 1", f.closed, m.counters.Cuts)
		}
	})
}

// Puts that wait for the same ack share a commit group. Once their frame goes to a receiver that the commit waits for,
// the next put begins a new group.
func TestFrameClosesTheCommitGroupIfTheCommitDependsOnItsReceiver(t *testing.T) {
	for name, c := range map[string]struct {
		kind              connKind
		slaveInSync, want bool
	}{
		"slave":               {kind: connSlave, slaveInSync: true, want: true},
		"disk without slaves": {kind: connDisk, want: true},
		"disk beside a slave": {kind: connDisk, slaveInSync: true},
		"peer that pulls":     {kind: connNewMaster},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, blocking)
			if c.slaveInSync {
				m.slaveInSync(1)
			}
			f := &follower{cache: m.Cache, kind: c.kind, sourceCopy: m.local}
			m.markSent(f)

			_, first := m.beginPut("k", "first")
			f.nextFrame(noPingDue, letBatchFill)
			if _, second := m.beginPut("k", "second"); (second != first) != c.want {
				t.Errorf("the next put has a new group: %v, want %v", second != first, c.want)
			}
		})
	}
}

func TestBusySlaveIsPingedForTheCommitPointOnlyWhenItHasAllRecords(t *testing.T) {
	for name, c := range map[string]struct {
		config            func(*Config)
		outOfSync, behind bool
		want              bool
	}{
		"caught up":   {config: byQuorum, want: true},
		"behind":      {config: byQuorum, behind: true},
		"not in sync": {config: byQuorum, outOfSync: true},
		"no quorum":   {config: synchronous},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			f := m.slaveInSync(1)
			f.inSync = !c.outOfSync
			if c.behind {
				m.writeRecord()
			}

			if got := f.needsCommitPing(); got != c.want {
				t.Errorf("a ping is due: %v, want %v", got, c.want)
			}
		})
	}
}

// appendLargeRecords appends records of a 64th of the log's limit. The log is full with 60 of them.
func (i *instance) appendLargeRecords(count int) (size int) {
	value := make([]byte, i.local.log.Limit/64)
	for range count {
		i.local.log.Append(&oplog.Record{Op: oplog.OpPut, Value: value})
	}
	return len(value)
}

// The log in memory is full with 60 records. A large put pauses if a slave lags by half of them, or during a snapshot
// by most of them.
func TestPutIsThrottledByHowFarASlaveLags(t *testing.T) {
	for name, c := range map[string]struct {
		records   int
		lag       uint64
		snapshot  bool
		smallPut  bool
		throttled bool
	}{
		"by a quarter":                  {records: 60, lag: 15},
		"by half":                       {records: 60, lag: 35, throttled: true},
		"by half, with a small put":     {records: 60, lag: 35, smallPut: true},
		"in a log that is still short":  {records: 14, lag: 14},
		"by half during a snapshot":     {records: 60, lag: 35, snapshot: true},
		"by most of it with a snapshot": {records: 60, lag: 50, snapshot: true, throttled: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.connectSlave(1, func(h *hello) { h.needsSnapshot = c.snapshot })
			size := m.appendLargeRecords(c.records)
			if c.smallPut {
				size = 1
			}

			f.cursor = m.local.log.CursorAfter(m.Pos().N - c.lag)
			if !c.snapshot {
				f.Acked = f.cursor.LastRead()
			}
			if got, _ := m.shouldThrottle(size); got != c.throttled {
				t.Errorf("the put is throttled: %v, want %v", got, c.throttled)
			}
		})
	}
}

// One slave lags by all 60 records of a full log, and another by 35. An ack could end a put's pause for the second, but
// the first demands the full pause.
func TestAckDoesNotEndThePauseWhileAnySlaveLagsFar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.connectSlave(1)
		near := m.connectSlave(2)
		size := m.appendLargeRecords(60)
		near.Acked = m.Pos().N - 35

		// The master visits its slaves in a random order.
		for range 200 {
			if throttled, acked := m.shouldThrottle(size); !throttled || acked != nil {
				t.Fatalf("throttled = %v, ended by an ack = %v, want true and false", throttled, acked != nil)
			}
		}
	})
}

func noise(r *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// A message with a payload of 100 KiB that takes 200 steps costs a slave little more than the payload.
func TestPayloadIsSentOnce(t *testing.T) {
	t.Parallel()
	for name, payload := range map[string]string{
		"random": string(noise(rand.New(rand.NewPCG(1, 1)), 100<<10)), "uniform": strings.Repeat("x", 100<<10),
	} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", synchronous), start(t, "b", synchronous)
			a.promote(1)
			b.Follow(a.term(1), a.Addr())
			await(t, "in sync", func() bool { return b.Status().Following.InStep })

			messages, err := a.Named(DefaultName)
			for step := 0; step < system.Count(40, 200) && err == nil; step++ {
				err = messages.PutInFlight(t.Context(), "o-1",
					fmt.Append(nil, "step ", step, payload, strings.Repeat("done ", step%30)))
			}
			if err != nil {
				t.Fatal(err)
			}

			await(t, "the same log", func() bool { return a.Pos() == b.Pos() })
			awaitSameCopy(t, a, b)
			if got := b.Status().Counters.BytesReceived; got > 1<<20 {
				t.Errorf("the slave has received %d KiB, want less than 1 MiB", got>>10)
			}
		})
	}
}

// A master throttles puts when a slave lags by half of the log in memory. An ack ends that pause, unless the lag
// exceeds three quarters. A silent slave causes no pause.
func TestPutsAreThrottledWhileASlaveLags(t *testing.T) {
	const pauses, noPause, untilAck, notUntilAck = true, false, true, false
	const limit = 4 << 20
	a := start(t, "a", func(cfg *Config) { cfg.RingBytes = limit })
	a.promote(1)
	c := a.Cache
	c.mu.Lock()
	defer c.mu.Unlock()

	// Fill three quarters of the log, up to a record at which the master checks the lag.
	log := &c.local.log
	for log.Memory() < limit*3/4 || log.Last()%throttleCheckRecords != 0 {
		log.Append(&oplog.Record{Op: oplog.OpPut, Key: []byte("k"), Value: make([]byte, 200)})
	}
	capacity := log.RecordsInMemory() * limit / uint64(log.Memory())

	for _, tt := range []struct {
		name  string
		lag   uint64
		heard time.Duration // the time since the slave's last ack
		waits bool
		acked bool // an ack ends the pause
	}{
		{"in sync", 10, 0, noPause, notUntilAck},
		{"behind by a third", capacity / 3, 0, noPause, notUntilAck},
		{"behind by more than half", capacity * 6 / 10, 0, pauses, untilAck},
		{"behind by more than three quarters", capacity * 8 / 10, 0, pauses, notUntilAck},
		{"silent", capacity * 6 / 10, 2 * maxSilenceForThrottle, noPause, notUntilAck},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := &follower{cache: c, Follower: Follower{Acked: log.Last() - tt.lag}, lastAckAt: c.uptime() - tt.heard}
			c.followers[f] = struct{}{}
			waits, acked := c.shouldThrottle(0)
			delete(c.followers, f)
			if waits != tt.waits || (acked != nil) != tt.acked {
				t.Errorf("waits = %v, until an ack = %v, want %v and %v", waits, acked != nil, tt.waits, tt.acked)
			}
		})
	}
}
