package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/runs"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// withRunningEffect runs a test in simulated time, with a master and a slave on a network without delay. The start of
// the effect "charge" of the message o-1 is committed. The cache has 6 MiB for entries.
func withRunningEffect(t *testing.T, commitsOnDisk bool, test func(t *testing.T, master, slave *tinyNode)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTinyCluster(t, func(cfg *cache.Config) {
			cfg.Caches[0].Synchronous = true
			cfg.Durable = commitsOnDisk
			cfg.Quorum = true
			cfg.MaxBytes = 16 << 20
			cfg.SocketTimeout = time.Hour // No ping takes a record along.
		})
		c.fabric.SetLink(cachetest.Link{})
		master, slave := c.start("a"), c.start("b")
		c.elect(master)
		time.Sleep(time.Second)

		master.deliver(call.Begin{Workflow: "orders", Message: "o-1"})
		_, err := master.session.Call(&call.Effect{Name: "charge"})
		succeeds(t, err)
		time.Sleep(time.Second)
		test(t, master, slave)
	})
}

// endCharge ends the effect of withRunningEffect. Its result has 10 kB.
func (n *tinyNode) endCharge(outcome call.Outcome) error {
	result := json.RawMessage(strconv.Quote(strings.Repeat("r", 10_000)))
	_, err := n.session.Apply(&call.EffectEnd{Name: "charge", Outcome: outcome, Result: result})
	return err
}

// hasResultOfCharge reports whether the node's cache has the success of the effect of withRunningEffect.
func (n *tinyNode) hasResultOfCharge() bool {
	synctest.Wait()
	e, _ := n.mirror.named.PeekMessage("o-1")
	effects := recordOf("o-1", &e).Effects
	return len(effects) > 0 && effects[0].State == record.EffectCompleted
}

// writeFiller writes an entry in flight, and reports whether the cache had the memory for it.
func (n *tinyNode) writeFiller(key string, size int) bool {
	_, err := n.mirror.amender.Write(n.t.Context(), key, make([]byte, size), true)
	if !errors.Is(err, cache.ErrNoMemory) {
		succeeds(n.t, err)
	}
	return err == nil
}

// fillMemory leaves so much of the cache's memory free, and up to 1 kB more. The entry "spare" can grow into that room.
func (n *tinyNode) fillMemory(free int) {
	n.writeFiller("spare", free)
	for i := 0; n.writeFiller(fmt.Sprint("filler-", i), 100_000); {
		i++
	}

	// New entries leave a reserve, which only those in flight may use.
	size := 100_000
	for _, step := range []int{100_000, 10_000, 1000} {
		for n.writeFiller("filler-0", size+step) {
			size += step
		}
	}
	n.writeFiller("spare", 0)
}

func TestOnlyASuccessWithCommitsOnDiskSharesTheNextWrite(t *testing.T) {
	for name, c := range map[string]struct {
		commitsOnDisk bool
		outcome       call.Outcome
		wantRecords   uint64
	}{
		"a success":           {true, call.Completed, 1},
		"a success in memory": {false, call.Completed, 2},
		"a failure":           {true, call.Failed, 2},
		"a permanent error":   {true, call.Permanent, 2},
		"an unstored result":  {true, call.Unstored, 2},
		"a withdrawal":        {true, call.Withdrawn, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withRunningEffect(t, c.commitsOnDisk, func(t *testing.T, master, _ *tinyNode) {
				before := master.Pos().N
				succeeds(t, master.endCharge(c.outcome))
				_, err := master.session.Call(&call.End{Outcome: call.Completed})
				succeeds(t, err)

				time.Sleep(time.Second)
				if got := master.Pos().N - before; got != c.wantRecords {
					t.Errorf("the ends of the effect and the message need %d records, want %d", got, c.wantRecords)
				}
			})
		})
	}
}

func TestResultLeavesTheMasterInTimeWhileTheHandlerIsBusy(t *testing.T) {
	for commitsOnDisk, limit := range map[bool]time.Duration{true: 4 * time.Millisecond, false: 0} {
		withRunningEffect(t, commitsOnDisk, func(t *testing.T, master, slave *tinyNode) {
			succeeds(t, master.endCharge(call.Completed))
			time.Sleep(limit)
			if !slave.hasResultOfCharge() {
				t.Errorf("the slave lacks the result after %v (commits on disk: %v)", limit, commitsOnDisk)
			}
		})
	}
}

func TestResultWithoutRoomIsRefusedAtOnce(t *testing.T) {
	withRunningEffect(t, true, func(t *testing.T, master, _ *tinyNode) {
		master.fillMemory(0)
		if err := master.endCharge(call.Completed); !errors.Is(err, cache.ErrNoMemory) {
			t.Errorf("the end of the effect returns %v, want %v", err, cache.ErrNoMemory)
		}
	})
}

func TestResultWithLittleRoomIsWrittenAtOnce(t *testing.T) {
	t.Parallel()
	withRunningEffect(t, true, func(t *testing.T, master, _ *tinyNode) {
		master.fillMemory(20_000)
		succeeds(t, master.endCharge(call.Completed))
		if !master.hasResultOfCharge() {
			t.Error("the result is not written at once")
		}
	})
}

func TestDelayedResultIsStoredAlthoughItsRoomWasTaken(t *testing.T) {
	withRunningEffect(t, true, func(t *testing.T, master, slave *tinyNode) {
		const room = 200_000
		master.fillMemory(room)
		succeeds(t, master.endCharge(call.Completed))
		if master.hasResultOfCharge() || !master.writeFiller("spare", room) {
			t.Fatal("the result is written at once, want it to wait")
		}

		time.Sleep(4 * time.Millisecond)
		if !slave.hasResultOfCharge() {
			t.Error("the slave lacks the result")
		}

		// Only that one write may exceed the limit.
		if _, err := master.session.Call(&call.Effect{Name: "ship"}); !errors.Is(err, cache.ErrNoMemory) {
			t.Errorf("the start of the next effect returns %v, want %v", err, cache.ErrNoMemory)
		}
	})
}

// If a crash kept such work and lost the result, the repeated effect could return another one, and double the work.
func TestDelayedResultIsWrittenBeforeWorkThatMayBeDerivedFromIt(t *testing.T) {
	for name, begin := range map[string]func(*tinyNode){
		"an inner message": func(n *tinyNode) { n.deliver(call.Begin{Delivery: 1, Workflow: "rows", Message: "r-1"}) },
		"a reported message": func(n *tinyNode) {
			n.session.Post(&call.BeginReport{Delivery: 1, Workflow: "rows", Message: "r-1"})
		},
		"a write that does not wait": func(n *tinyNode) {
			_, err := n.mirror.named.Write(n.t.Context(), "receipt", nil, false)
			succeeds(n.t, err)
		},
		"a put":     func(n *tinyNode) { succeeds(n.t, n.mirror.named.Put(n.t.Context(), "receipt", nil)) },
		"a swap":    func(n *tinyNode) { succeeds(n.t, n.mirror.named.Swap(n.t.Context(), "receipt", nil, nil)) },
		"a removal": func(n *tinyNode) { succeeds(n.t, n.mirror.named.Remove(n.t.Context(), "unpaid")) },
	} {
		t.Run(name, func(t *testing.T) {
			withRunningEffect(t, true, func(t *testing.T, master, _ *tinyNode) {
				succeeds(t, master.endCharge(call.Completed))
				begin(master)
				if !master.hasResultOfCharge() {
					t.Error("the result is not written yet")
				}
			})
		})
	}
}

func TestDelayedResultIsCommittedWithAChangeOfARun(t *testing.T) {
	waiting := flowapi.Run{Workflow: "parcels", ID: "p-1"}
	for name, change := range map[string]func(context.Context, *runs.Engine) error{
		"a start": func(ctx context.Context, e *runs.Engine) error {
			return e.Start(ctx, flowapi.Run{Workflow: "parcels", ID: "p-2"})
		},
		"a signal": func(ctx context.Context, e *runs.Engine) error {
			paid := flowapi.Signal{Workflow: "parcels", ID: "p-1", Name: "paid", Key: "k", Value: []byte("1")}
			return e.Send(ctx, paid)
		},
		"a cancel": func(ctx context.Context, e *runs.Engine) error { return e.Cancel(ctx, waiting) },
	} {
		t.Run(name, func(t *testing.T) {
			withRunningEffect(t, true, func(t *testing.T, master, slave *tinyNode) {
				engine := runs.New(runs.Config{
					Cache:   master.Internal(),
					Entries: master.mirror.named,
					Master:  func() bool { return true },
					Other:   func() string { return "" },
				})
				engine.Open()
				defer engine.End()
				succeeds(t, engine.Start(t.Context(), waiting))

				succeeds(t, master.endCharge(call.Completed))
				succeeds(t, change(t.Context(), engine))
				if !slave.hasResultOfCharge() {
					t.Error("the change is committed, but the slave lacks the result")
				}
			})
		})
	}
}
