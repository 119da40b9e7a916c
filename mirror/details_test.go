package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// ship delivers a message whose effect returns the given error.
func (n *tinyNode) ship(id string, result error) error {
	return n.program.Workflow("orders").Deliver(n.t.Context(), id, func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "ship", "", func(context.Context, string) (int, error) { return 1, result })
		return err
	})
}

func TestStoryComesLastAndStaysOutOfTheArchive(t *testing.T) {
	withTinyMaster(t, nil, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		succeeds(t, a.ship("once", nil))
		if m := a.envelope("once"); m.Story() != nil {
			t.Errorf("a first attempt stores %q", m.Story())
		}
		_ = a.ship("twice", io.EOF)
		succeeds(t, a.mirror.ledger.Cancel("twice"))
		m := a.envelope("twice")
		m.DropTrace() // Only the trace follows the story.
		with, _ := m.MarshalBinary()
		m.SetStory(nil)
		without, _ := m.MarshalBinary()
		const storyTag = 10
		if !bytes.HasPrefix(with, append(without, storyTag)) {
			t.Errorf("%q does not continue %q", with, without)
		}
		got, _ := codec.Summarize(with)
		if want, _ := codec.Summarize(without); !bytes.Equal(got.Outcome, want.Outcome) {
			t.Errorf("the archive gets %q, want %q", got.Outcome, want.Outcome)
		}
	})
}

func TestDetailsGiveWayToEntriesInFlight(t *testing.T) {
	small := func(cfg *cache.Config) { cfg.MaxBytes = 16 << 20 }
	withTinyMaster(t, small, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		put := func(n, size int) error {
			time.Sleep(10 * time.Millisecond)
			_, err := a.mirror.named.Write(t.Context(), fmt.Sprint(n), make([]byte, size), true)
			return err
		}

		closed := errors.New(strings.Repeat("closed", 100))
		_ = a.ship("o-17", closed)
		const entries = 150
		for n := range entries {
			succeeds(t, put(n, 0))
		}

		for n, size := 0, 128<<10; size > 64 && n < entries; n++ { // only growing entries can use all of the memory
			if put(n, size) != nil {
				size /= 2
			}
		}

		_ = a.ship("o-17", closed)
		if m := a.envelope("o-17"); len(m.Story()) > 0 || m.Attempts != 2 {
			t.Errorf("after %d attempts the story has %d bytes", m.Attempts, len(m.Story()))
		}
		succeeds(t, a.ship("o-17", nil))
	})
}

// A master gives up half-done messages when those in flight cannot double, so their stories must not cause that.
func TestStoriesOfAnOutageLeaveRoomForItsMessages(t *testing.T) {
	system.Bulky(t)
	t.Parallel()
	small := func(cfg *cache.Config) { cfg.MaxBytes, cfg.MaxInFlight = 16<<20, 100_000 }
	withTinyMaster(t, small, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		closed := errors.New(strings.Repeat("closed", 70))
		for n := range 1200 {
			for range 4 {
				if err := a.ship(fmt.Sprint("o-", n), closed); !errors.Is(err, closed) {
					t.Fatalf("message %d: %v", n, err)
				}
			}
			if !a.mirror.named.CanDouble() {
				t.Fatalf("memory is short after %d messages", n)
			}
		}
		if m := a.envelope("o-1199"); len(m.Story()) == 0 {
			t.Error("the last message has no story")
		}
	})
}

// errTooMany is the error of a receiver that limits the rate. It is longer than the record of a done message.
var errTooMany = errors.New(strings.Repeat("too many requests ", 8))

// peek returns the record of a message, without delaying its eviction.
func (n *tinyNode) peek(id string) *record.Record {
	return new((&ledgerStore{mirror: n.mirror}).Peek(id))
}

// envelope returns a stored message.
func (n *tinyNode) envelope(id string) codec.Envelope {
	msg, _ := n.mirror.Get(id)
	return msg.envelope()
}

// A stripped record has a new number, which must not undo the acknowledgement of an operator.
func TestStrippedMessageKeepsItsAgeAndItsAcknowledgement(t *testing.T) {
	t.Parallel()
	withTinyMaster(t, smallestCache(0), func(t *testing.T, _ *tinyCluster, a *tinyNode) {
		_ = a.ship("cancelled", errTooMany) // The test reads the error from the record.
		succeeds(t, a.mirror.ledger.Cancel("cancelled"))
		a.mirror.ledger.AcknowledgeEnded("orders")
		time.Sleep(time.Hour)

		for i := 0; len(a.peek("cancelled").EncodedStory) > 0; i++ {
			a.deliverLabelled(fmt.Sprint(i), record.MaxLabels, 0)
		}
		if r := a.peek("cancelled"); r.Stage() != record.StageCancelled || r.Age < time.Hour || !r.Acknowledged {
			t.Errorf("the record is %v, %v old, and acknowledged: %v; want it cancelled, an hour old and acknowledged",
				r.Stage(), r.Age, r.Acknowledged)
		}
	})
}

func TestSuccessorStripsWhatItsPredecessorHasStored(t *testing.T) {
	t.Parallel()
	withTinyMaster(t, smallestCache(0), func(t *testing.T, c *tinyCluster, a *tinyNode) {
		b := c.start("b")
		c.follow(a)
		const orders = 4000
		a.deliverMany("a-", orders, record.MaxLabels, 0)
		time.Sleep(time.Second)

		c.elect(b).deliverMany("b-", orders, record.MaxLabels, 0)
		time.Sleep(time.Second)
		for _, n := range []*tinyNode{a, b} {
			first := n.envelope("a-0")
			last := n.envelope(fmt.Sprint("b-", orders-1))
			if !first.LacksLabels() || first.DetailSize() > 0 || len(last.Labels()) != record.MaxLabels {
				t.Errorf("on %s the first order has %d labels and the last %d, want them only in the last",
					n.cfg.Name, len(first.Labels()), len(last.Labels()))
			}
		}
		if got, want := a.Status().Memory, b.Status().Memory; got != want {
			t.Errorf("the slave uses %d bytes, want %d as the master", got, want)
		}
	})
}

// The newest messages keep their details, so their record numbers are lower than those of the stripped ones.
func TestLoadedCopyEvictsStrippedMessagesBeforeNewerOnes(t *testing.T) {
	t.Parallel()
	onDisk := func(cfg *cache.Config) {
		dir := cfg.Dir
		smallestCache(0)(cfg)
		cfg.Dir = dir
	}

	for name, load := range map[string]func(c *tinyCluster, a *tinyNode) *tinyNode{
		"from its file": func(c *tinyCluster, a *tinyNode) *tinyNode {
			a.stop()
			return c.start("a")
		},
		"from a snapshot": func(c *tinyCluster, a *tinyNode) *tinyNode {
			b := c.start("b")
			c.follow(a)
			time.Sleep(3 * time.Second)
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTinyMaster(t, onDisk, func(t *testing.T, c *tinyCluster, a *tinyNode) {
				const orders = 4000
				a.deliverMany("o-", orders, record.MaxLabels, 200)
				for i := range 200 {
					time.Sleep(10 * time.Millisecond)
					_, err := a.mirror.named.Write(t.Context(), fmt.Sprint("own/", i), make([]byte, 20_000), false)
					succeeds(t, err)
				}
				time.Sleep(3 * time.Second)

				loaded := c.elect(load(c, a))
				loaded.deliverMany("later-", 1000, record.MaxLabels, 200)
				_, hasOldest := loaded.mirror.named.PeekMessage("o-0")
				_, hasNewest := loaded.mirror.named.PeekMessage(fmt.Sprint("o-", orders-1))
				if hasOldest || !hasNewest {
					t.Errorf("the oldest order is stored: %v, and the newest: %v; want only the newest",
						hasOldest, hasNewest)
				}
			})
		})
	}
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
