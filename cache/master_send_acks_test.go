package cache

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// steppedFrame returns a frame whose body consists of the given numbers.
func steppedFrame(kind frame.Kind, numbers ...uint64) []byte {
	var body []byte
	for _, n := range numbers {
		body = binary.BigEndian.AppendUint64(body, n)
	}
	return frame.New(kind, body)
}

func TestMalformedFrameFromASlaveEndsItsStream(t *testing.T) {
	for name, c := range map[string]struct {
		input []byte
		want  error
	}{
		"end of the input":     {nil, io.EOF},
		"short ack":            {steppedFrame(frame.Ack, 1), errMalformed},
		"short nack":           {steppedFrame(frame.Nack, 1), errMalformed},
		"short diverged entry": {frame.New(frame.Orphans, []byte{5}), errMalformed},
	} {
		runStepped(t, name, func(t *testing.T) {
			f := newSteppedMaster(t).connectSlave(1)
			if err := f.readAcks(steppedReader(c.input)); !errors.Is(err, c.want) || !f.closed {
				t.Errorf("error = %v, closed = %v, want %v and true", err, f.closed, c.want)
			}
		})
	}
}

func TestOnlyASlaveHasToKeepSendingFrames(t *testing.T) {
	for kind, want := range map[connKind]bool{connSlave: true, connNewMaster: false} {
		synctest.Test(t, func(t *testing.T) {
			f := newSteppedMaster(t).connectAs(kind, 1)
			if err := f.readAcks(steppedReader()); !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			if got := steppedConnOf(f).readDeadline.After(time.Now()); got != want {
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

		if err := f.readAcks(steppedReader(steppedFrame(frame.Ack, last, 1, last-1))); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		if f.lastRecordVotedFor != last-1 {
			t.Errorf("the slave votes for record %d, want %d", f.lastRecordVotedFor, last-1)
		}
	})
}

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
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.promote(2)
			f := m.connectSlave(1)
			if c.sealed {
				m.Seal()
			}

			// The last two numbers are the id of the term's master.
			if err := f.readAcks(steppedReader(steppedFrame(frame.Nack, c.epoch, 7, 7))); err != nil {
				t.Fatal(err)
			}
			m.wantEvents(EventDeposed, c.want, "after the nack")
		})
	}
}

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
		runStepped(t, name, func(t *testing.T) {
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
		first := m.written()
		m.written()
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
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.slaveInSync(1)
			if c.newRecord {
				m.written()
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
