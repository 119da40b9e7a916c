package cache

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func TestCacheWithAnyLocalOperationIsDeclaredAsPartlyReplicated(t *testing.T) {
	for _, spec := range []Spec{
		{Name: "puts", LocalPuts: true},
		{Name: "updates", LocalUpdates: true},
		{Name: "removals", LocalRemovals: true},
	} {
		runInBubble(t, spec.Name, func(t *testing.T) {
			m := newSteppedMaster(t, func(cfg *Config) { cfg.Caches = []Spec{spec} })
			if !m.local.tableNamed(spec.Name).partlyReplicated {
				t.Error("the cache is declared as fully replicated")
			}
		})
	}
}

// The inherited log declares the default cache, and a cache that this master does not configure. The master replicates
// the default cache fully, so it declares that again only if the log says "partly".
func TestNewMasterDeclaresOnlyItsCachesWhoseReplicationHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		partial bool
		want    int
	}{
		"unchanged": {partial: false, want: 0},
		"changed":   {partial: true, want: 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedCache(t)
			err := errors.Join(m.local.declare(0, DefaultName, c.partial), m.local.declare(1, "foreign", true))
			if err != nil {
				t.Fatal(err)
			}

			m.promote(1)
			if got := m.countRecords(oplog.OpDeclare); got != c.want {
				t.Errorf("the master has logged %d declarations, want %d", got, c.want)
			}
			if own := m.defaultTable(); own.cacheIndex != 0 || own.partlyReplicated {
				t.Errorf("index = %d, partly replicated = %v, want 0 and false", own.cacheIndex, own.partlyReplicated)
			}
		})
	}
}

func TestNewCacheTakesTheIndexOfAnUnusedOneIfNoneIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedCache(t)
		for index := range uint8(MaxCaches) {
			if err := m.local.declare(index, fmt.Sprint("foreign", index), false); err != nil {
				t.Fatal(err)
			}
		}

		m.promote(1)
		if err := m.named().Put(t.Context(), "k", nil); err != nil {
			t.Errorf("a put to the new cache = %v, want nil", err)
		}
	})
}

func TestReleaseOnASlaveDoesNotInterruptAPeerThatPulls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedCache(t)
		puller := m.connectAs(connNewMaster, 1)

		m.Release()
		if puller.closed {
			t.Error("the stream of the peer is closed")
		}
	})
}

func TestFormerMasterForgetsASlaveThatWasOnlyKeptForBeingInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, synchronous)
		m.removeFollower(m.slaveInSync(1))

		m.Release()
		if len(m.followers) != 0 {
			t.Errorf("%d streams remain, want none", len(m.followers))
		}
	})
}

// A peer announces its term to the master of epoch 2. A sealed master steps down for a newer term too, but emits no
// EventDeposed.
func TestOnlyANewerTermDeposesAMasterThatWrites(t *testing.T) {
	for name, c := range map[string]struct {
		epoch       uint64
		sealed      bool
		staysMaster bool
		deposed     int
	}{
		"newer term":       {epoch: 3, deposed: 1},
		"older term":       {epoch: 1, staysMaster: true},
		"planned handover": {epoch: 3, sealed: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t)
			m.promote(2)
			if c.sealed {
				m.Seal()
			}

			m.connectAs(connNewMaster, 1, func(h *hello) { h.term = Reign{Epoch: c.epoch, Instance: h.instance} })
			m.wantNewEvents(EventDeposed, c.deposed, "after the hello")
			if m.isMaster != c.staysMaster {
				t.Errorf("still master = %v, want %v", m.isMaster, c.staysMaster)
			}
		})
	}
}

func TestAsynchronousPutIsRefusedAfterTheLeaseHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, withLeaseOfAnHour)
		m.put("k", "v")

		time.Sleep(time.Hour)
		if err := m.named().Put(t.Context(), "k", nil); !errors.Is(err, ErrNotMaster) {
			t.Errorf("Put = %v, want %v", err, ErrNotMaster)
		}
	})
}

// Borrowed votes count only for the records on the master's disk, so a commit with them has to wait for a sync.
func TestDiskIsWokenForUnsyncedRecordsOnlyIfLentVotesNeedIt(t *testing.T) {
	for name, c := range map[string]struct {
		lent    int
		prepare func(*instance)
		want    bool
	}{
		"votes are lent":    {1, func(*instance) {}, true},
		"no votes are lent": {0, func(*instance) {}, false},
		"all is synced":     {1, (*instance).syncDisk, false},
		"former master":     {1, func(m *instance) { m.Release() }, false},
	} {
		runInBubble(t, name, func(t *testing.T) {
			m := newSteppedMaster(t, byQuorum)
			m.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1, Lent: c.lent})
			m.attachDisk()
			c.prepare(m)

			m.wakeReaders()
			if got := m.takeSignal(m.disk.wake); got != c.want {
				t.Errorf("the disk's writer was woken: %v, want %v", got, c.want)
			}
		})
	}
}

func TestWriteWakesOnlyTheSendersThatSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		sleeping := m.connectSlave(1)
		busy := m.connectSlave(2)
		sleeping.senderSleeps = true
		m.wakeAtBytes = 0

		m.put("k", "v")
		if !m.takeSignal(sleeping.wake) {
			t.Error("the sleeping sender was not woken")
		}
		if m.takeSignal(busy.wake) {
			t.Error("the busy sender was signalled")
		}
	})
}

// A put should not pay for a walk over all streams while each sender collects a batch.
func TestWriteWakesNoReaderBeforeTheLogHasTheRequestedSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.wakeAtBytes = m.local.log.AppendedBytes() + batchBytes
		changed := m.logChanged.next()

		m.put("small", "v")
		if m.logChanged.next() != changed {
			t.Error("a small write has woken the readers")
		}
		m.put("large", string(make([]byte, batchBytes)))
		if m.logChanged.next() == changed {
			t.Error("a full batch has not woken the readers")
		}
	})
}
