package profiler_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

var (
	histories    = flag.Int("histories", effort.Count(system.Count(3, 10), 100), "how many histories each model runs")
	firstHistory = flag.Uint64("history", 1, "the seed of the first of them")
)

// TestDeliveriesModel delivers messages through failures, permanent errors, cancels, failed commits, planned stops,
// takeovers that lose what is not committed, and a full cache. The receiver judges the outcome. The seed fixes all
// choices, and the clock is simulated; only goroutines that wake at the same nanosecond can differ in a replay.
func TestDeliveriesModel(t *testing.T) { withAndWithoutRehearsal(t, runModel) }

func runModel(t *testing.T, rehearses bool) {
	var repeats, skips, acks int
	for seed := *firstHistory; seed < *firstHistory+uint64(*histories) && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, seed, rehearses)
			w.run()
			repeats, skips, acks = repeats+w.repeats, skips+w.skips, acks+w.acks
		})
		if t.Failed() {
			t.Logf("replay with: go test ./profiler -run TestDeliveriesModel -histories=1 -history=%d", seed)
		}
	}
	if *histories >= 100 && min(repeats, skips, acks) == 0 {
		t.Errorf("the histories had %d repeats, %d skipped effects and %d acks", repeats, skips, acks)
	}
}

// world has the cluster, the sources of the messages, and what their receiver has seen.
type world struct {
	t       *testing.T
	cluster *memory.Cluster
	// rehearses says that each master asks for a rehearsal.
	rehearses bool

	mu       sync.Mutex // guards the fields below
	dice     *rand.Rand
	calm     bool // whether the faults are over
	master   *modelMaster
	messages map[modelName]*modelMessage
	// cancelled has the keys of the messages that a fault has tried to cancel.
	cancelled []string

	repeats, skips, acks int
}

type modelMaster struct {
	p *profiler.Profiler
	l *ledger.Ledger
	// ended has the effects that have returned on this master. They are committed once the next effect of their
	// message has begun, or its delivery has ended with a result that counts.
	ended map[*modelEffect]bool
}

type modelName struct{ workflow, id string }

type modelMessage struct {
	acked   bool
	effects map[string]*modelEffect // by name and id
}

type modelEffect struct {
	message   *modelMessage
	name, key string
	calls     int
	last      string // the outcome of its last call
	committed bool
}

func newWorld(t *testing.T, seed uint64, rehearses bool) *world {
	w := &world{t: t, dice: rand.New(rand.NewPCG(seed, 0)), messages: map[modelName]*modelMessage{}}
	w.cluster = &memory.Cluster{MaxInFlight: 3 + w.dice.IntN(10), BeforeCommit: func() error {
		if w.pause(3 * time.Millisecond); w.chance(3) {
			return errors.New("no slave is in sync")
		}
		return nil
	}}
	t.Cleanup(func() {
		if err := record.CheckTransitions(); err != nil {
			t.Error(err)
		}
	})

	w.rehearses = rehearses
	w.takeOver(false)
	return w
}

func (w *world) pause(most time.Duration) {
	w.mu.Lock()
	d := time.Duration(w.dice.Int64N(int64(most)))
	w.mu.Unlock()
	time.Sleep(d)
}

// chance reports whether a fault happens that has the given percentage.
func (w *world) chance(percent int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.calm && w.dice.IntN(100) < percent
}

func (w *world) present() *modelMaster {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.master
}

func (w *world) takeOver(crash bool) {
	w.mu.Lock()
	old := w.master
	p, l := masterOf(w.cluster, crash)
	if w.rehearses {
		l.Rehearse()
	}
	w.master = &modelMaster{p, l, map[*modelEffect]bool{}}
	if old != nil && !crash {
		for e := range old.ended {
			e.committed = true
		}
	}
	w.mu.Unlock()
	if old != nil {
		old.l.End()
	}
}

func (w *world) run() {
	var sources, faults sync.WaitGroup
	for i := range 12 {
		name := modelName{[]string{"orders", "audit"}[i%2], "o-" + strconv.Itoa(i/2)}
		w.messages[name] = &modelMessage{effects: map[string]*modelEffect{}}
	}

	for name := range 2 * len(w.messages) { // each message has two sources
		sources.Go(func() { w.source(modelName{[]string{"orders", "audit"}[name%2], "o-" + strconv.Itoa(name/4)}) })
	}

	faults.Go(func() {
		for range 12 {
			w.pause(30 * time.Millisecond)
			w.fault()
		}
		w.mu.Lock()
		w.calm = true
		w.mu.Unlock()
	})

	sources.Wait()
	faults.Wait()
	w.checkRecords()
	time.Sleep(2 * time.Hour) // for the timers of the leases
}

func (w *world) fault() {
	m := w.present()
	switch records := w.cluster.Records(); {
	case w.chance(40):
		w.takeOver(true)
	case w.chance(40):
		m.l.Drain(time.Second)
		m.l.AwaitEffects(time.Second)
		w.takeOver(false)
	case len(records) > 0:
		w.mu.Lock()
		key := records[w.dice.IntN(len(records))].Key
		w.cancelled = append(w.cancelled, key)
		w.mu.Unlock()
		_ = m.l.Cancel(key) // the message may be done
	}
}

// source delivers a message until it is acknowledged, and once more after that. It plays the operator too, who retries
// what has failed for good.
func (w *world) source(name modelName) {
	for acks, tries := 0, 0; acks < 2; tries++ {
		if tries > 10_000 {
			w.t.Errorf("%v never ends", name)
			return
		}

		w.pause(20 * time.Millisecond)
		m := w.present()
		err := m.p.Workflow(name.workflow).Deliver(w.t.Context(), name.id, func(ctx context.Context) error {
			return w.handle(ctx, m, name)
		})

		switch {
		case err == nil:
			w.mu.Lock()
			acks, w.acks, w.messages[name].acked = acks+1, w.acks+1, true
			w.mu.Unlock()
		case profiler.IsPermanent(err):
			for _, r := range w.cluster.Records() {
				if r.Workflow == name.workflow && r.ID == name.id {
					_ = m.l.Retry(r.Key) // the other source may have been faster
				}
			}
		}
	}
}

func (w *world) handle(ctx context.Context, m *modelMaster, name modelName) error {
	w.checkMayRun(m, name, "the handler")
	err := w.effect(ctx, m, name, "card", "")
	if profiler.IsPermanent(err) {
		err = w.effect(ctx, m, name, "invoice", "")
	}
	if err != nil {
		return err
	}

	var parcels sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		parcels.Go(func() {
			w.pause(time.Millisecond)
			errs[i] = w.effect(ctx, m, name, "ship", strconv.Itoa(i))
		})
	}

	parcels.Wait()
	if w.chance(5) {
		return profiler.Permanent(errClosed)
	}
	return errors.Join(errs...)
}

func (w *world) checkMayRun(m *modelMaster, name modelName, what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.messages[name].acked && m == w.master {
		w.t.Errorf("%s of %v runs after its ack", what, name)
	}
}

func (w *world) effect(ctx context.Context, m *modelMaster, name modelName, effect, id string) error {
	w.mu.Lock()
	message := w.messages[name]
	e := message.effects[effect+id]
	if e == nil {
		e = &modelEffect{message: message, name: effect}
		message.effects[effect+id] = e
	}
	w.mu.Unlock()

	called := false
	result, err := profiler.Effect(ctx, effect, id, func(_ context.Context, key string) (string, error) {
		called = true
		w.checkMayRun(m, name, effect)
		result := w.receive(m, e, key)
		w.pause(5 * time.Millisecond)
		switch {
		case w.chance(15):
			return "", errClosed
		case effect == "card" && w.chance(30):
			return "", profiler.Permanent(errors.New("declined"))
		}
		return result, nil
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
	case called && m == w.master:
		m.ended[e], e.last = true, result
	case !called && m == w.master:
		if w.skips++; result != e.last {
			w.t.Errorf("%s of %v was skipped with the result %q, and has returned %q", effect, name, result, e.last)
		}
	}
	return err
}

// receive is the receiver's side of an effect, whose start is committed.
func (w *world) receive(m *modelMaster, e *modelEffect, key string) (result string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for earlier := range m.ended {
		if earlier.message == e.message && earlier.name != "ship" && earlier != e { // ships run in parallel
			earlier.committed = true
		}
	}
	switch {
	case e.committed, m.ended[e]:
		w.t.Errorf("%s runs again although it has completed", e.name)
	case e.calls > 0 && key != e.key:
		w.t.Errorf("%s runs again with another key", e.name)
	case e.calls > 0:
		w.repeats++
	}
	e.calls, e.key = e.calls+1, key
	return fmt.Sprint(key, "#", e.calls)
}

// checkRecords checks that all messages are done, that no two effects share a key, and that each repeat is listed.
func (w *world) checkRecords() {
	keys, records := map[string]bool{}, w.cluster.Records()
	if len(records) != len(w.messages) {
		w.t.Errorf("%d messages have %d records", len(w.messages), len(records))
	}

	for _, r := range records {
		if r.Stage() != record.StageDone {
			w.t.Errorf("%s has the stage %v", r.Key, r.Stage())
		}
		effects := w.messages[modelName{r.Workflow, r.ID}].effects
		if card, invoice := effects["card"], effects["invoice"]; card.committed && invoice != nil && invoice.calls > 0 {
			w.t.Errorf("%s was paid by card and by invoice", r.Key)
		}

		for _, e := range effects {
			if e.calls > 0 && keys[e.key] {
				w.t.Errorf("two effects have the key %s", e.key)
			}
			if keys[e.key] = true; e.calls > 1 && !slices.Contains(r.Repeated, e.name) {
				w.t.Errorf("%s of %s has run %d times, and is not listed", e.name, r.Key, e.calls)
			}
		}
	}
}
