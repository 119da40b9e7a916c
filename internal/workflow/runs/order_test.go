package runs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

var oneKey = flow.OrderBy(func(int) string { return "k" })

func keyed(id, key string) flowapi.Run {
	return flowapi.Run{Workflow: "w", ID: id, Input: []byte("0"), OrderKey: key}
}

// startKeyed starts runs whose order key is the first letter of their id.
func (l *lab) startKeyed(ids ...string) {
	l.t.Helper()
	for _, id := range ids {
		l.must(l.master().Start(l.t.Context(), keyed(id, id[:1])))
	}
}

// arrivals records the ids of the runs that call its step.
type arrivals struct {
	mu  sync.Mutex // It guards ids.
	ids []string
}

// step takes a second, or ten minutes if the run's id says "slow". It ignores a cancel.
func (a *arrivals) step(ctx context.Context) error {
	a.mu.Lock()
	a.ids = append(a.ids, flow.ID(ctx))
	a.mu.Unlock()

	if strings.Contains(flow.ID(ctx), "slow") {
		time.Sleep(10 * time.Minute)
	} else {
		time.Sleep(time.Second)
	}
	return nil
}

func (a *arrivals) expectAfter(t *testing.T, d time.Duration, want string) {
	t.Helper()
	time.Sleep(d)

	a.mu.Lock()
	defer a.mu.Unlock()
	if got := strings.Join(a.ids, " "); got != want {
		t.Errorf("the runs %q have arrived, want %q", got, want)
	}
}

func (l *lab) expectAdvice(text string, want bool) {
	l.t.Helper()
	if got := fmt.Sprint(l.master().Advice()); strings.Contains(got, text) != want {
		l.t.Errorf("the advice is %s; %q in it should be %v", got, text, want)
	}
}

// importRun stores a waiting run with the key k, as an import from a cluster with a much longer log does.
func (l *lab) importRun(id string, place uint64) {
	rec := &Record{
		Header:  Header{State: flowapi.Running, OrderKey: "k", Place: 1<<40 + place, Behind: true},
		Message: codec.Envelope{ID: keyOf(named(id)), Workflow: "w"},
	}
	rec.add(Event{Type: EventStarted, Value: []byte("0")})
	_, err := l.master().store.save(rec)
	l.must(err)
}

func TestBusyKeyStarvesNoOtherAndLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := newLab(t, 1, nil, define("w", do("post", got.step), flow.Concurrency(1)))
		l.startKeyed("a1", "a2", "a3", "b1", "b2", "c1")
		got.expectAfter(t, time.Minute, "a1 b1 c1 a2 b2 a3")

		term := l.master().current()
		term.mu.Lock()
		defer term.mu.Unlock()
		if q := term.queues["w"]; len(q.lanes)+len(q.contended) > 0 || q.keyed != 0 {
			t.Errorf("%d lanes, %d contended ones and %d runs are left", len(q.lanes), len(q.contended), q.keyed)
		}
	})
}

func TestHeldKeyIsReportedUntilTheStepHasReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := newLab(t, 1, nil, define("w", do("post", got.step)))
		l.startKeyed("k-slow")
		time.Sleep(3 * time.Minute)
		l.startKeyed("k2")

		time.Sleep(heldAfter - time.Second)
		l.expectAdvice("k-slow", false)
		time.Sleep(2 * time.Second)
		l.expectAdvice("messages cancel --workflow w k-slow", true)

		l.must(l.master().Cancel(t.Context(), named("k-slow")))
		got.expectAfter(t, time.Minute, "k-slow")
		l.expectAdvice("has not returned", true)
		if ahead := l.master().Ahead("flow/w/k2").ID; ahead != "k-slow" {
			t.Errorf("k2 is behind %q, want k-slow", ahead)
		}

		got.expectAfter(t, time.Minute, "k-slow k2")
		l.expectAdvice("k-slow", false)
	})
}

func TestProblemNamesTheGivenUpHolderAfterATakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fails := func(context.Context) error { return errors.New("a secret") }
		l := newLab(t, 1, nil, define("w", do("post", fails), flow.Attempts(1)))
		l.startKeyed("alone", "k1", "k2", "k3")
		time.Sleep(time.Second)
		l.struck <- handsOver
		time.Sleep(time.Minute)

		l.expectProblem("2 later runs with the same order key", true)
		l.expectProblem("messages retry --workflow w k1", true)
		l.expectProblem("messages cancel --workflow w k1", true)
		l.expectProblem("a secret", false)
	})
}

func TestRunThatLacksItsKeyIsRefusedOrCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		plain := define("plain", func(context.Context) error { return nil })
		l := newLab(t, 1, nil, define("w", do("post", got.step), oneKey), plain)
		l.startKeyed("k1")
		l.must(plain.Start(t.Context(), "1", 0))
		time.Sleep(time.Minute)
		l.expectAdvice(adviceRunsUnordered, false)

		if err := l.master().Start(t.Context(), keyed("refused", "")); admin.KindOf(err) != admin.KindRefused {
			t.Errorf("a start without a key gives the error %v, want a refusal", err)
		}

		// Such runs can come from a master that did not know the declaration.
		for _, id := range []string{"slow", "quick"} {
			rec := &Record{Header: Header{Format: format, State: flowapi.Running}}
			rec.Message.ID = keyOf(named(id))
			rec.add(Event{Type: EventStarted})
			_, err := l.master().store.save(rec)
			l.must(err)
			time.Sleep(2 * reconcileEvery)
		}
		got.expectAfter(t, time.Minute, "k1 slow quick")
		l.expectAdvice("2 runs of the workflow", true)
		l.expectAdvice("1 has not ended", true)

		time.Sleep(10*time.Minute + keylessFor)
		l.expectAdvice(adviceRunsUnordered, false)
	})
}

func TestImportedRunsArriveInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got arrivals
		l := newLab(t, 1, nil, define("w", do("post", got.step)))
		time.Sleep(time.Second)
		l.importRun("k2", 2)
		l.startKeyed("k3")
		time.Sleep(importWait / 2)
		l.importRun("k1", 1)
		got.expectAfter(t, 2*importWait, "k1 k2 k3")
	})
}

// A new master reads the waiting runs in any order while it already accepts requests.
func TestNoTurnAndNoPlaceUntilAllRunsAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nil, define("other", hang))
		time.Sleep(time.Second)
		l.importRun("k1", 1)
		l.importRun("k2", 2)
		l.importRun("k3", 9)

		e := l.master()
		e.End()
		next := newTerm(&e.cfg, e.store)
		next.adoptAll([]string{"flow/w/k2"})
		next.passTurns()
		next.loaded.Store(true)
		e.term.Store(next)

		started := make(chan error)
		go func() { started <- e.Start(t.Context(), keyed("k4", "k")) }()
		synctest.Wait()
		next.inheritRuns()
		l.must(<-started)

		for _, want := range []string{"k1", "k2", "k3"} {
			if got := e.Ahead("flow/w/k4").ID; got != want {
				t.Fatalf("k4 is behind %q, want %s", got, want)
			}
			l.must(e.Cancel(t.Context(), named(want)))
			time.Sleep(time.Second)
		}
	})
}

func TestStuckKeyLeavesRoomForOthers(t *testing.T) {
	for name, limit := range map[string]func(*cache.Config){
		"entries": func(c *cache.Config) {
			c.MaxInFlight = 300
			c.Format.Awaited = codec.IsChildKey
		},
		"bytes": func(c *cache.Config) {
			c.MaxBytes = 16 << 20
			c.RingBytes = 1 << 20
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, _ := pair(t, limit)
			start := func(id int, key string) error {
				run := keyed(key+strconv.Itoa(id), key)
				if name == "bytes" {
					run.Input = []byte(strconv.Quote(strings.Repeat("x", 15_000)))
				}
				return a.Start(t.Context(), run)
			}

			accepted := 0
			for start(accepted, "stuck") == nil {
				accepted++
			}
			if err := start(accepted, "stuck"); !errors.Is(err, cache.ErrFull) || accepted <= longLane {
				t.Errorf("after %d runs the error is %v, want ErrFull after over %d", accepted, err, longLane)
			}

			a.must(start(0, "stuck")) // A repeated start needs no room.
			for id := range longLane / 2 {
				a.must(start(id, "other"))
			}

			for parent, want := range map[string]error{"other0": cache.ErrFull, "stuck0": nil} {
				child := keyed("w/"+parent+"/(w)#1", "stuck")
				child.Child = true
				if err := a.Start(t.Context(), child); !errors.Is(err, want) {
					t.Errorf("the start of a child of %s returns %v, want %v", parent, err, want)
				}
			}
		})
	}
}

func TestOnlyUnfinishedRunsWithKeysHaveTheNewFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, nil, define("w", func(ctx context.Context) error { return flow.Sleep(ctx, time.Minute) }))
		expect := func(id string, want int) {
			t.Helper()
			rec, _, err := l.master().Read(named(id))
			l.must(err)
			if rec.Format != want {
				t.Errorf("the %s run %s has the format %d, want %d", rec.State, id, rec.Format, want)
			}
		}

		l.startKeyed("k1")
		l.must(l.master().Start(t.Context(), keyed("plain", "")))
		l.must(l.master().Send(t.Context(), flowapi.Signal{Workflow: "w", ID: "k1", Name: "go", Key: "1"}))
		expect("k1", 3)
		expect("plain", 1)

		time.Sleep(2 * time.Minute)
		expect("k1", 1)
	})
}
