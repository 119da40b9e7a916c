package cache

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

func TestLocalRemovalsStillReplicateEvictionsAndExpiry(t *testing.T) {
	for op, want := range map[oplog.Op]int{oplog.OpRemove: 0, oplog.OpEvict: 1, oplog.OpExpire: 1} {
		runInBubble(t, fmt.Sprint("op=", op), func(t *testing.T) {
			m := newSteppedMaster(t, func(cfg *Config) { cfg.Caches[0].LocalRemovals = true })

			m.logRemoval(m.defaultTable(), "k", op)
			if got := m.countRecords(op); got != want {
				t.Errorf("the log has %d records of operation %d, want %d", got, op, want)
			}
		})
	}
}

func TestEvictionAfterTheSealIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t)
		m.put("k", "v")
		end := m.Seal()

		m.evict(m.defaultTable(), m.defaultTable().peek("k"))
		if got := m.Pos(); got != end {
			t.Errorf("the log ends at %+v, want %+v", got, end)
		}
	})
}

// The master logs a read at most once in an eighth of the time to idle, so that a successor keeps an entry that is in
// use. The record of a read has the operation OpDropDiverged.
func TestReadOfAReplicatedFinishedEntryIsLoggedOnceInAPeriod(t *testing.T) {
	for name, c := range map[string]struct {
		local, inFlight bool
		want            int
	}{
		"finished":       {want: 1},
		"in flight":      {inFlight: true},
		"not replicated": {local: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			spec := Spec{Name: DefaultName, TimeToIdle: 8 * time.Second, LocalPuts: c.local}
			m := newSteppedMaster(t, func(cfg *Config) { cfg.Caches = []Spec{spec} })
			m.write("v", c.inFlight, "k")

			time.Sleep(time.Second)
			m.named().Get("k")
			m.named().Get("k")
			if got := m.countRecords(oplog.OpDropDiverged); got != c.want {
				t.Errorf("two reads have logged %d records, want %d", got, c.want)
			}
		})
	}
}

// The write of a message removes an older version of it under its alternate key, which is its id with a suffix. An
// entry of a map that happens to have that key stays.
func TestMessageDoesNotRemoveAMapEntryUnderItsAlternateKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSteppedMaster(t, asMaps(evictWhenFull))
		m.put("id", string(testMessage("id", 1)))
		m.put(alternateKey("id"), "an entry")

		m.put("id", string(testMessage("id", 2)))
		if e, _ := m.named().Get(alternateKey("id")); string(e.Value) != "an entry" {
			t.Errorf("the entry has the value %q, want it unchanged", e.Value)
		}
	})
}
