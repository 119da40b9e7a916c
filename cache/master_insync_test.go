package cache

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func TestSlaveBecomesInSyncByAQuickAckOfTheLastRecord(t *testing.T) {
	for name, c := range map[string]struct {
		hello   func(*hello)
		delay   time.Duration
		missing uint64
		want    bool
	}{
		"just in time":      {delay: steppedTimeout, want: true},
		"too late":          {delay: steppedTimeout + 1},
		"one record short":  {missing: 1},
		"during a snapshot": {hello: func(h *hello) { h.needsSnapshot = true }},
		"without a copy":    {hello: func(h *hello) { h.noCopy = true }},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, synchronous)
			f := m.connectSlave(1, c.hello, func(h *hello) { h.lastRecord = 1 })

			time.Sleep(c.delay)
			m.ackUpTo(f, m.Pos().N-c.missing)
			if f.inSync != c.want {
				t.Errorf("in sync = %v, want %v", f.inSync, c.want)
			}
		})
	}
}

func TestSlaveWithSeveralStreamsCountsOnceAsInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		other := m.slaveInSync(2)
		broken := m.slaveInSync(1)
		m.removeFollower(broken)

		m.connectSlave(1) // This stream is replaced before it has caught up.
		m.slaveInSync(1)
		if m.slavesInSync != 2 || !other.inSync {
			t.Errorf("%d slaves are in sync, and the other one: %v, want 2 and true", m.slavesInSync, other.inSync)
		}
		if _, kept := m.followers[broken]; kept {
			t.Error("the master still waits for the broken stream")
		}
	})
}

func TestLossOfASlaveIsReportedIfItLeavesPutsWithTooFew(t *testing.T) {
	for name, c := range map[string]struct {
		anotherSlave, putWaits bool
		want                   int
	}{
		"a put waits":         {putWaits: true, want: 1},
		"no put waits":        {},
		"another one remains": {anotherSlave: true, putWaits: true},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, synchronous)
			f := m.slaveInSync(1)
			if c.anotherSlave {
				m.slaveInSync(2)
			}
			if c.putWaits {
				m.beginPut("k", "v")
			}

			m.removeInSync(f, "it does not answer")
			m.wantEvents(EventAlone, c.want, "after the loss")
		})
	}
}

func TestLackOfSlavesIsReportedOnceUntilASlaveReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.put("k", "v")
		m.wantEvents(EventAlone, 1, "after the first put")
		m.put("k", "v")
		m.wantEvents(EventAlone, 0, "after the second put")

		m.removeInSync(m.slaveInSync(1), "it does not answer")
		m.put("k", "v")
		m.wantEvents(EventAlone, 1, "after a slave has come and gone")
	})
}

func TestReportOfTooFewSlavesSaysWhatPutsDo(t *testing.T) {
	for want, config := range map[string]func(*Config){
		"puts return":                  synchronous,
		"wait for 1 slaves, 0 in sync": blocking,
		"can borrow a quorum":          byQuorum,
	} {
		runStepped(t, want, func(t *testing.T) {
			m := newSteppedMaster(t, config)
			m.beginPut("k", "v")
			if got := m.takeEvents(EventAlone); len(got) != 1 || !strings.Contains(got[0].Detail, want) {
				t.Errorf("the events are %+v, want one with %q", got, want)
			}
		})
	}
}

func TestAsynchronousMasterReportsNoLackOfSlaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.reportTooFewSlaves()
		m.wantEvents(EventAlone, 0, "without a synchronous cache")
	})
}

func TestSlavesInSyncAreLoggedOnlyWhileSynchronousPutsArePossible(t *testing.T) {
	for name, c := range map[string]struct {
		config func(*Config)
		sealed bool
		want   int
	}{
		"synchronous":  {config: synchronous, want: 1},
		"asynchronous": {},
		"sealed":       {config: synchronous, sealed: true},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			if c.sealed {
				m.Seal()
			}

			before := m.countRecords(oplog.OpInSync)
			m.slaveInSync(1)
			if got := m.countRecords(oplog.OpInSync) - before; got != c.want {
				t.Errorf("the new slave has added %d lists to the log, want %d", got, c.want)
			}
		})
	}
}

// wantDroppedAfter checks that a silent slave stays in sync for exactly this much longer.
func (m steppedMaster) wantDroppedAfter(f *follower, d time.Duration) {
	m.t.Helper()
	time.Sleep(d)
	m.dropSilentSlaves()
	if !f.inSync {
		m.t.Fatalf("the slave is dropped within %v", d)
	}

	time.Sleep(time.Nanosecond)
	m.dropSilentSlaves()
	if f.inSync {
		m.t.Fatalf("the slave is still in sync after more than %v", d)
	}
}

func TestSilenceInASynchronousCacheCountsFromTheLastAck(t *testing.T) {
	runStepped(t, "idle stream", func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.wantDroppedAfter(m.slaveInSync(1), steppedTimeout)
	})

	runStepped(t, "a later frame", func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		f := m.slaveInSync(1)
		time.Sleep(steppedTimeout / 2)
		f.unackedSince = m.uptime()
		m.wantDroppedAfter(f, steppedTimeout/2)
	})
}

func TestSilenceInAnAsynchronousCacheCountsFromTheFirstUnacknowledgedFrame(t *testing.T) {
	for callerWaits, timeout := range map[bool]time.Duration{false: 3 * time.Second, true: steppedTimeout} {
		synctest.Test(t, func(t *testing.T) {
			m := newSteppedMaster(t)
			f := m.slaveInSync(1)
			time.Sleep(time.Hour)
			m.dropSilentSlaves()

			m.put("k", "v")
			f.unackedSince = m.uptime()
			if callerWaits {
				m.startCall(m.Flush).wantBlocked()
			}
			m.wantDroppedAfter(f, timeout)
		})
	}
}

func TestBrokenStreamIsForgottenWhenItsSlaveTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		f := m.slaveInSync(1, func(h *hello) { h.memoryLimit = 1 << 20 })
		m.removeFollower(f)

		m.wantDroppedAfter(f, steppedTimeout)
		if want := m.cfg.entryMemoryLimit(); len(m.followers) != 0 || m.sharedMemoryLimit != want {
			t.Errorf("%d streams remain, and the memory limit is %d, want none and %d",
				len(m.followers), m.sharedMemoryLimit, want)
		}
	})
}

func TestSlavesAreWatchedCloselyOnlyIfTheyCanDelayACaller(t *testing.T) {
	const closely, rarely = steppedTimeout / 4, time.Second
	withSlave := func(m steppedMaster) { m.slaveInSync(1) }

	for name, c := range map[string]struct {
		config  func(*Config)
		prepare func(steppedMaster)
		want    time.Duration
	}{
		"synchronous with a slave":  {synchronous, withSlave, closely},
		"asynchronous with a slave": {nil, withSlave, rarely},
		"no slave and no caller":    {synchronous, func(steppedMaster) {}, rarely},
		"a put waits":               {blocking, func(m steppedMaster) { m.beginPut("k", "v") }, closely},
		"a read waits":              {byQuorum, func(m steppedMaster) { m.startCall(m.AwaitTerm) }, closely},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, c.config)
			c.prepare(m)
			if got := m.dropSilentSlaves(); got != c.want {
				t.Errorf("the next check is after %v, want %v", got, c.want)
			}
		})
	}
}

func TestMinInStepAppliesOnlyToSynchronousPutsThatBlock(t *testing.T) {
	for name, c := range map[string]struct {
		config func(*Config)
		want   int
	}{
		"blocking":     {blocking, 3},
		"not blocking": {synchronous, 1},
		"asynchronous": {func(cfg *Config) { cfg.WhenAlone = AloneBlock }, 1},
	} {
		runStepped(t, name, func(t *testing.T) {
			m := newSteppedCache(t, c.config, func(cfg *Config) { cfg.MinInStep = 3 })
			if got := m.slavesNeeded(); got != c.want {
				t.Errorf("%d slaves are needed, want %d", got, c.want)
			}
		})
	}
}
