package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// peek returns the record of a message, without delaying its eviction.
func (n *tinyNode) peek(id string) *record.Record {
	return new((&ledgerStore{mirror: n.mirror}).Peek(id))
}

// failOrders lets the orders with the ids from 0 to count-1 fail three times each, and cancels the odd ones.
func (n *tinyNode) failOrders(count int) {
	for i := range count {
		for range 3 {
			_ = n.ship(fmt.Sprint(i), errTooMany) // The tests read the error from the record.
		}
		if i%2 == 1 {
			succeeds(n.t, n.mirror.ledger.Cancel(fmt.Sprint(i)))
		}
	}
}

func TestLastErrorsStayUntilTheirMemoryIsNeeded(t *testing.T) {
	const orders = 240
	withSmallMemory(t, 0, func(a *tinyNode) {
		a.failOrders(orders)
		for i := range orders {
			attempts := codec.StoryOf(a.peek(fmt.Sprint(i))).Attempts
			if acts := attempts[len(attempts)-1].Acts; len(acts) != 1 || acts[0].Error != errTooMany.Error() {
				a.t.Fatalf("the last attempt of order %d has %+v, want the error of its effect", i, acts)
			}
		}

		a.mirror.ledger.AcknowledgeEnded("orders")
		time.Sleep(time.Second)
		began := time.Now()
		for i := 0; a.Status().Counters.Evictions == 0; i++ {
			succeeds(a.t, a.ship(fmt.Sprint("done-", i), nil))
		}

		// The first orders have stories within the share that all stories have, or have made room for the archive.
		for i := orders / 2; i < orders; i++ {
			r := a.peek(fmt.Sprint(i))
			if len(r.EncodedStory) > 0 || r.Age < time.Since(began)+time.Second || r.Acknowledged != (i%2 == 1) {
				a.t.Fatalf("at the first eviction order %d is %+v, want it unchanged but for its story", i, r)
			}
		}
	})
}

// A write that drops a story leaves its memory with the entry, unless the cache reclaims that too.
func TestErrorsLeaveRoomForMessagesInFlight(t *testing.T) {
	withSmallMemory(t, 0, func(a *tinyNode) {
		count := 0
		for ; a.mirror.named.CanDouble() && errors.Is(a.ship(fmt.Sprint(count), errTooMany), errTooMany); count++ {
			_ = a.ship(fmt.Sprint(count/2), errTooMany)
		}

		var needed int64
		for i := range count {
			msg := a.envelope(fmt.Sprint(i))
			msg.DropStory()
			value, _ := msg.MarshalBinary()
			needed += int64(len(value) + entryOverhead)
		}
		if used := a.mirror.cacheFill().Bytes; 10*used > 11*needed {
			t.Errorf("when new work is refused, %d messages take %d bytes, want about %d", count, used, needed)
		}
	})
}

func TestSuccessorReclaimsWhatItsPredecessorHasBorrowed(t *testing.T) {
	const orders = 20
	small := func(cfg *cache.Config) {
		cfg.Caches[0].MaxEntries = 1 << 30 // The limit permits the eviction of the ballast.
		cfg.MaxBytes = 16 << 20
	}
	withTinyMaster(t, small, func(t *testing.T, c *tinyCluster, a *tinyNode) {
		b := c.start("b")
		c.follow(a)

		addBallast := func(master *tinyNode) {
			_, err := master.mirror.named.Write(t.Context(), fmt.Sprint(master.Pos()), make([]byte, 256<<10), false)
			succeeds(t, err)
			time.Sleep(10 * time.Millisecond)
		}
		wantSpare := func(want int) {
			t.Helper()
			time.Sleep(time.Second)
			for _, n := range []*tinyNode{a, b} {
				spare := 0
				for i := range orders {
					if codec.IsSpareStory(n.peek(fmt.Sprint(i)).EncodedStory) {
						spare++
					}
				}
				if spare != want {
					t.Fatalf("%d stories use spare memory on %s, want %d", spare, n.cfg.Name, want)
				}
			}
		}

		addBallast(a) // The first eviction takes this entry, and no order.
		a.failOrders(orders)
		wantSpare(orders / 2) // The stories of the orders in flight fit into their share.

		c.elect(b)
		for b.Status().Counters.Evictions == 0 {
			addBallast(b)
		}
		wantSpare(0)
	})
}

func TestAmendedMessageKeepsItsAgeAndItsTurnOnEachCopy(t *testing.T) {
	few := func(cfg *cache.Config) { cfg.Caches[0].MaxEntries = 4 }
	withTinyMaster(t, few, func(t *testing.T, c *tinyCluster, a *tinyNode) {
		b := c.start("b")
		c.follow(a)
		for i := range 4 {
			succeeds(t, a.ship(fmt.Sprint(i), nil))
			time.Sleep(time.Second)
		}

		value, _ := Message{ID: "0", Workflow: "orders", State: Done, Step: "amended"}.MarshalBinary()
		a.mirror.amender.Amend("0", value)
		time.Sleep(time.Second)
		for _, n := range []*tinyNode{a, b} {
			if e, _ := n.mirror.named.PeekMessage("0"); !bytes.Equal(e.Value, value) || e.Age < 4*time.Second {
				t.Errorf("a copy has %q with the age %v, want %q and 5 s", e.Value, e.Age, value)
			}
		}

		c.elect(b)
		succeeds(t, b.ship("4", nil))
		if got := b.peek("0"); got.Stage() != record.StageNew {
			t.Errorf("the successor keeps %+v, want the oldest message evicted", got)
		}
	})
}

func TestTracesDisplaceNoDoneMessage(t *testing.T) {
	fill := func(labels int) (atFirst, inTheEnd int) {
		withSmallMemory(t, 0, func(a *tinyNode) {
			atFirst, inTheEnd = a.fillTwice(func(id string) {
				succeeds(t, a.program.Workflow("orders").Do(a.t.Context(), id, func(ctx context.Context) error {
					for i := range labels {
						profiler.Label(ctx, fmt.Sprint(i), strings.Repeat("x", record.MaxLabelText))
					}
					return nil
				}))

				if msg := a.envelope(id); msg.LacksLabels() != (len(msg.Labels()) < labels) {
					a.t.Fatalf("%s has %d labels, and its mark is %v", id, len(msg.Labels()), msg.LacksLabels())
				}
			})
		})
		return atFirst, inTheEnd
	}

	plainAtFirst, plainInTheEnd := fill(0)
	if atFirst, inTheEnd := fill(record.MaxLabels); atFirst < plainAtFirst*99/100 || inTheEnd < plainInTheEnd*99/100 {
		t.Errorf("with labels the cache keeps %d and then %d messages, want %d and %d as without",
			atFirst, inTheEnd, plainAtFirst, plainInTheEnd)
	}
}

func TestTimesOfThreeStepsTakeAtMost40Bytes(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		work := func(context.Context) error { time.Sleep(150 * time.Millisecond); return nil }
		succeeds(t, a.program.Workflow("orders").Do(t.Context(), "o-1", func(ctx context.Context) error {
			succeeds(t, a.program.Service("validate").Do(ctx, "", work))
			succeeds(t, a.program.Service("transform").Do(ctx, "", work))
			return a.program.Service("store-in-database").Do(ctx, "", work)
		}))

		const tagAndLength = 2
		msg := a.envelope("o-1")
		if steps := len(msg.Trace(nil).Timings); steps != 3 || msg.TraceSize()+tagAndLength > 40 {
			t.Errorf("%d steps take %d bytes, want 3 in at most 40", steps, msg.TraceSize()+tagAndLength)
		}
	})
}
