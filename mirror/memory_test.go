package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// These tests check the table in the section "Memory" of docs/cache.md.

// smallestMemory is the memory for the entries of a smallestCache.
const smallestMemory = 6 << 20

// smallestCache configures a cache with the least memory, for so many finished messages.
func smallestCache(messages int) func(*cache.Config) {
	return func(cfg *cache.Config) {
		cfg.Caches[0].MaxEntries = messages
		cfg.Caches[0].MessagesOnly = true
		cfg.MaxBytes = 16 << 20
		cfg.RingBytes = 4 << 20
		cfg.Dir = ""
		cfg.CommitsInMemory = true
	}
}

// deliverLabelled completes an order with so many of the longest labels, and a response of the given size.
func (n *tinyNode) deliverLabelled(id string, labels, response int) {
	var calls []call.Call
	for i := range labels {
		label := record.Label{Name: fmt.Sprint(i), Value: strings.Repeat("x", record.MaxLabelText)}
		calls = append(calls, &call.Label{Label: label})
	}

	end := &call.End{Outcome: call.Completed}
	end.Reply.Body = make([]byte, response)
	n.deliver(orderFor(0, id), append(calls, end)...)
}

// deliverMany calls deliverLabelled for count orders, whose ids are the prefix and a number.
func (n *tinyNode) deliverMany(prefix string, count, labels, response int) {
	for i := range count {
		n.deliverLabelled(fmt.Sprint(prefix, i), labels, response)
		if i%100 == 0 {
			time.Sleep(10 * time.Millisecond) // A writer that the slaves cannot follow would be slowed down.
		}
	}
}

// fillWith writes entries of 20 kB until the cache refuses one, and returns their keys.
func (n *tinyNode) fillWith(prefix string, inFlight bool) (keys []string) {
	for {
		time.Sleep(10 * time.Millisecond)
		key := fmt.Sprint(prefix, len(keys))
		_, err := n.mirror.named.Write(n.t.Context(), key, make([]byte, 20_000), inFlight)
		if errors.Is(err, cache.ErrFull) {
			return keys
		}
		succeeds(n.t, err)
		keys = append(keys, key)
	}
}

// usage is about how many bytes of memory each kind takes, and how many ids and responses the cache has.
type usage struct {
	own, inFlight, details, diverged, archive int
	ids, responses                            int
}

func (n *tinyNode) usage() (u usage) {
	memory := func(size int) int { return (size+48)*17/16 + 80 }
	n.mirror.named.Walk("", func(e *cache.Entry) bool {
		details := codec.DetailSize(e.Value)
		u.details += details * 17 / 16

		r := recordOf(e.Key, e)
		switch size := memory(len(e.Key) + len(e.Value) - details); {
		case e.InFlight:
			u.inFlight += size
		case r.Kind == record.UsersEntry:
			u.own += size
		default:
			u.ids++
			u.responses += min(1, len(r.Reply.Body))
		}
		return true
	})

	for _, e := range n.mirror.named.Orphans() {
		u.diverged += memory(len(e.Key) + len(e.Value))
	}
	archived := n.remembered("orders")
	u.archive = int(archived.Memory)
	u.ids += int(archived.IDs)
	return u
}

// wantShare checks that a kind takes the given part of the memory, give or take a large entry.
func wantShare(t *testing.T, kind string, got int, share float64) {
	t.Helper()
	const tolerance = 25_000
	if want := int(share * smallestMemory); got < want-tolerance || got > want+tolerance {
		t.Errorf("%s take %d bytes, want about %d", kind, got, want)
	}
}

func TestEachKindHasItsShareOfAFullCache(t *testing.T) {
	t.Parallel()
	var lost atomic.Int64
	change := func(cfg *cache.Config) {
		smallestCache(0)(cfg)
		cfg.OnEvent = func(e cache.Event) {
			if e.Type == cache.EventMaybeLost && cfg.Name == "a" {
				lost.Store(int64(e.Count))
			}
		}
	}
	withTinyMaster(t, change, func(t *testing.T, c *tinyCluster, a *tinyNode) {
		b := c.start("b")
		c.follow(a)
		a.deliverMany("first-", 1, 0, 0)
		time.Sleep(time.Second)
		c.fabric.Cut("a", "b")
		theirs := c.elect(b).fillWith("b/", false)
		c.elect(a)

		// Labels use all spare memory, and the oldest messages lose them before anything is evicted.
		const orders = 8000
		a.deliverMany("o-", orders, record.MaxLabels, 0)
		if u := a.usage(); u.details < smallestMemory/2 || u.ids != orders+1 || u.archive > 0 {
			t.Errorf("labels leave %+v, want every message and all spare memory in use", u)
		}
		if m := a.envelope("o-0"); !m.LacksLabels() {
			t.Error("the oldest order has kept its labels")
		}

		// The user's entries leave an eighth. Labels keep their share, and the evicted messages their ids.
		own := a.fillWith("a/", false)
		u := a.usage()
		wantShare(t, "the user's entries", u.own, 7.0/8)
		wantShare(t, "labels", u.details, 1.0/20)
		if m := a.envelope(fmt.Sprint("o-", orders-1)); len(m.Labels()) != record.MaxLabels {
			t.Errorf("the newest order has %d labels, want %d", len(m.Labels()), record.MaxLabels)
		}
		a.wantRuns(orderFor(0, "o-"), orders, 0)

		// Diverged entries take nothing from the messages, and the alarm counts those that do not fit.
		c.fabric.HealAll()
		c.elect(a)
		time.Sleep(10 * time.Second)
		wantShare(t, "diverged entries", a.usage().diverged, 0)
		a.wantRuns(orderFor(0, "o-"), orders, 0)
		if got := int(lost.Load()); got != len(theirs) {
			t.Errorf("the alarm counts %d entries, want %d", got, len(theirs))
		}

		// Archived ids share with the finished messages what the others leave.
		a.deliverMany("more-", 8000, record.MaxLabels, 0)
		u = a.usage()
		wantShare(t, "archived ids", u.archive, (1.0/8-1.0/20)/2)
		wantShare(t, "labels", u.details, 1.0/20)

		// New work may displace all that can be evicted, but leaves a sixteenth.
		a.fillWith("work/", true)
		u = a.usage()
		wantShare(t, "the user's entries and those in flight", u.own+u.inFlight, 15.0/16)

		// Results may use the rest.
		for _, key := range own[:len(own)/8] {
			succeeds(t, a.mirror.named.Remove(t.Context(), key))
		}
		a.buyLabels("parcel-", 150, 10_000)
		u = a.usage()
		wantShare(t, "the user's entries and the results", u.own+u.inFlight, 1)
		wantShare(t, "labels", u.details, 0)
	})
}

func TestAdoptedMessagesLeaveTheDoneOnesTheirShare(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]struct{ parcels, own int }{
		"two copies do not fit":     {parcels: 60},
		"little room is left":       {parcels: 95},
		"beside the user's entries": {parcels: 16, own: 215},
	} {
		onDisk := func(cfg *cache.Config) {
			dir := cfg.Dir
			smallestCache(0)(cfg)
			cfg.Dir = dir
		}
		t.Run(name, func(t *testing.T) {
			withTinyMaster(t, onDisk, func(t *testing.T, c *tinyCluster, a *tinyNode) {
				b := c.start("b")
				c.follow(a)
				a.putOwn("own/", size.own)
				const orders = 200
				a.deliverMany("o-", orders, 1, 20)
				time.Sleep(time.Second)

				c.fabric.Cut("a", "b")
				for i := range c.elect(b).buyLabels("parcel-", size.parcels, 50_000) {
					time.Sleep(10 * time.Millisecond)
					_, err := b.session.Apply(&call.End{Delivery: i + 1, Outcome: call.Failed, Error: "no printer"})
					succeeds(t, err)
				}
				c.elect(a)
				c.fabric.HealAll()
				c.elect(a)
				time.Sleep(20 * time.Second)

				// Each copy has every parcel with its result, and knows that another master has worked on it.
				check := func(n *tinyNode) {
					t.Helper()
					for i := range size.parcels {
						e, _ := n.mirror.named.PeekMessage(fmt.Sprint("parcel-", i+1))
						if len(e.Value) < 50_000 || e.Orphan == nil {
							t.Fatalf("on %s parcel %d has %d bytes and the origin %v, want its result and an origin",
								n.cfg.Name, i+1, len(e.Value), e.Orphan)
						}
					}
					if u := n.usage(); u.responses != orders || n.Status().Memory > smallestMemory {
						t.Errorf("%s has %+v, want %d responses within the limit", n.cfg.Name, u, orders)
					}
				}
				check(a)
				check(b)

				a.stop()
				a = c.elect(c.start("a"))
				time.Sleep(3 * time.Second)
				check(a)
				a.wantRuns(orderFor(0, "o-"), orders, 0)

				for i := range size.parcels {
					succeeds(t, a.mirror.ledger.Cancel(fmt.Sprint("parcel-", i+1)))
				}
				if left := a.mirror.named.Orphans(); len(left) > 0 {
					t.Errorf("%d diverged entries are left after their work has ended, want none", len(left))
				}
			})
		})
	}
}

// Each side of a split stores entries of its own, and results of 50 kB. Together they do not fit.
func TestWorkThatDoesNotFitAfterASplitLeavesTheDoneOrders(t *testing.T) {
	system.Bulky(t)
	t.Parallel()
	const orders, parcels = 200, 50
	for name, c := range map[string]struct {
		ourEntries, theirEntries, ourParcels int
		hasBegunTheirs                       bool
	}{
		"both sides are full":           {ourEntries: 190, theirEntries: 190, ourParcels: parcels},
		"their results do not fit":      {ourEntries: 190},
		"their entries do not fit":      {ourEntries: 60, theirEntries: 190, ourParcels: parcels},
		"their versions would be ahead": {ourEntries: 190, hasBegunTheirs: true},
	} {
		var lost atomic.Int64
		change := func(cfg *cache.Config) {
			smallestCache(0)(cfg)
			cfg.OnEvent = func(e cache.Event) {
				if e.Type == cache.EventMaybeLost && cfg.Name == "a" {
					lost.Store(int64(e.Count))
				}
			}
		}
		t.Run(name, func(t *testing.T) {
			withTinyMaster(t, change, func(t *testing.T, cluster *tinyCluster, a *tinyNode) {
				b := cluster.start("b")
				cluster.follow(a)
				a.deliverMany("o-", orders, 0, 20)
				time.Sleep(time.Second)

				cluster.fabric.Cut("a", "b")
				cluster.elect(b).putOwn("b/", c.theirEntries)
				b.buyLabels("theirs-", parcels, 50_000)
				cluster.elect(a).putOwn("a/", c.ourEntries)
				a.buyLabels("ours-", c.ourParcels, 50_000)
				if c.hasBegunTheirs {
					a.beginLabels("theirs-", parcels)
				}
				a.wantRuns(orderFor(0, "o-"), orders, 0)

				theirs := map[string]int{} // the size of each entry that only the other side has
				b.mirror.named.Walk("", func(e *cache.Entry) bool {
					if !strings.HasPrefix(e.Key, "o-") {
						theirs[e.Key] = len(e.Value)
					}
					return true
				})

				cluster.fabric.HealAll()
				cluster.elect(a)
				time.Sleep(20 * time.Second)

				missing := 0
				for key, size := range theirs {
					if e, _ := a.mirror.named.PeekMessage(key); len(e.Value) <= size/2 {
						missing++
					}
				}
				if got := int(lost.Load()); got != missing || missing == 0 {
					t.Errorf("the alarm counts %d of %d missing entries, want all, and at least one", got, missing)
				}
				if u := a.usage(); u.ids < orders || a.Status().Memory > smallestMemory {
					t.Errorf("the master has %+v, want %d ids within the limit", u, orders)
				}
				a.wantRuns(orderFor(0, "o-"), orders, 0)
			})
		})
	}
}

// putOwn writes count finished entries of 20 kB.
func (n *tinyNode) putOwn(prefix string, count int) {
	for i := range count {
		time.Sleep(10 * time.Millisecond)
		_, err := n.mirror.named.Write(n.t.Context(), fmt.Sprint(prefix, i), make([]byte, 20_000), false)
		succeeds(n.t, err)
	}
}

// beginLabels begins an effect in each of count deliveries, whose ids are the prefix and a number from 1 on.
func (n *tinyNode) beginLabels(prefix string, count int) {
	for i := range uint64(count) {
		begin := orderFor(0, fmt.Sprint(prefix, i+1))
		begin.Delivery = i + 1
		n.deliver(begin, &call.Effect{Delivery: i + 1, Name: "label"})
	}
}

// buyLabels begins an effect in each of count deliveries, and then completes all with a result of the given size. It
// returns the last delivery, whose result finds the least room.
func (n *tinyNode) buyLabels(prefix string, count, size int) (last uint64) {
	n.beginLabels(prefix, count)
	for i := range uint64(count) {
		time.Sleep(10 * time.Millisecond)
		result := bytes.Repeat([]byte("1"), size)
		n.session.Post(&call.EffectEnd{Delivery: i + 1, Name: "label", Outcome: call.Completed, Result: result})
	}
	return uint64(count)
}

func TestEffectWhoseResultDoesNotFitIsNotRepeated(t *testing.T) {
	const parcels = 150
	endWith := func(outcome call.Outcome) func(*tinyNode, uint64) {
		return func(a *tinyNode, last uint64) {
			_, err := a.session.Apply(&call.End{Delivery: last, Outcome: outcome, Error: "the printer is off"})
			succeeds(a.t, err)
		}
	}

	for name, c := range map[string]struct {
		end  func(a *tinyNode, last uint64)
		want record.Stage
	}{
		"the handler fails":    {endWith(call.Failed), record.StageGivenUp},
		"the handler succeeds": {endWith(call.Completed), record.StageDone},
		"the program dies":     {func(a *tinyNode, _ uint64) { a.session.Close() }, record.StageGivenUp},
		"memory becomes free": {func(a *tinyNode, last uint64) {
			endWith(call.Completed)(a, 1)
			endWith(call.Failed)(a, last)
		}, record.StageActive},
	} {
		t.Run(name, func(t *testing.T) {
			withTinyMaster(t, smallestCache(0), func(t *testing.T, _ *tinyCluster, a *tinyNode) {
				last := a.buyLabels("parcel-", parcels, 50_000)
				id := fmt.Sprint("parcel-", last)
				if _, err := a.session.Apply(new(orderFor(0, "new"))); err == nil {
					if _, err = a.session.Apply(&call.Effect{Name: "label"}); !errors.Is(err, cache.ErrFull) {
						t.Errorf("the effect of a new message gets %v, want ErrFull", err)
					}
				}

				c.end(a, last)
				r := a.peek(id)
				const cause = `the cache was full after the effect "label"`
				namesCause := r.LacksResult() && strings.Contains(r.Error, cause)
				if r.Stage() != c.want || r.Open || namesCause != (c.want == record.StageGivenUp) {
					t.Errorf("the message is %v with the error %q, want %v", r.Stage(), r.Error, c.want)
				}

				again, err := a.mirror.ledger.NewSession().Apply(new(orderFor(0, id)))
				succeeds(t, err)
				if again.State == "" && len(again.Progress.Results) == 0 {
					t.Error("the next delivery runs the effect again")
				}
				if c.want == record.StageGivenUp && again.State != ledger.AnswerPermanent {
					t.Errorf("the next delivery gets %q, want %q", again.State, ledger.AnswerPermanent)
				}
			})
		})
	}
}

// fillArchive stores count copies of a done order without details, which is quicker than delivering them.
func (n *tinyNode) fillArchive(count int) {
	n.deliverLabelled("sample", 0, 0)
	order := n.envelope("sample")
	for i := range count {
		order.ID = fmt.Sprint("old-", i)
		_, err := n.mirror.put(&order)
		succeeds(n.t, err)
	}
}

func TestLabelsCostATwentiethOfTheIDsAndOfTheResponses(t *testing.T) {
	effort.Bulky(t)
	for name, c := range map[string]struct {
		messages, response, oldIDs int
		maps                       *cache.Maps
	}{
		"the number of messages is the limit": {messages: 5000, response: 100, oldIDs: 240_000},
		"memory is the limit":                 {response: 1000, oldIDs: 160_000},
		"maps limit the archive":              {response: 1000, oldIDs: 160_000, maps: &cache.Maps{Reserve: true}},
	} {
		change := func(cfg *cache.Config) {
			smallestCache(c.messages)(cfg)
			if c.maps != nil {
				cfg.Maps = c.maps
				cfg.Caches[0].MessagesOnly = false
			}
		}
		t.Run(name, func(t *testing.T) {
			withTinyMaster(t, change, func(t *testing.T, _ *tinyCluster, a *tinyNode) {
				a.fillArchive(c.oldIDs)
				a.deliverMany("plain-", 6000, 0, c.response)
				plain := a.usage()
				if plain.ids >= c.oldIDs {
					t.Fatalf("the cache has %d ids, want a full archive with fewer than %d", plain.ids, c.oldIDs)
				}

				a.deliverMany("label-", 6000, record.MaxLabels, c.response)
				labelled := a.usage()
				wantShare(t, "labels", labelled.details, 1.0/20)

				// The archive is evicted in whole segments, each of which is a noticeable part of so small a cache.
				if labelled.ids*1000 < plain.ids*945 || labelled.responses*1000 < plain.responses*945 {
					t.Errorf("with labels the cache has %+v, want 95 %% of %+v", labelled, plain)
				}
			})
		})
	}
}
