package runs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This is the model of a pair whose messages and runs are half done when it splits. The programs note what they have
// achieved on each side. From those facts alone the model knows which keys the alarm has to count, and what must not
// run again.

var splits = flag.Int("splits", system.Count(3, 12), "the number of histories of TestSplitModel")

// facts has the progress of one message or run, such as "charge=a" for an outcome, or "signal paid".
type facts map[string]bool

// splitModel is what the programs of both sides have done, and what they are to do next.
type splitModel struct {
	*splitPair
	rng *rand.Rand

	mu       sync.Mutex                      // guards the fields below
	facts    map[*splitSide]map[string]facts // by the key of the message or the run
	down     map[string]bool                 // The receiver SIDE KEY STEP is unreachable.
	declines map[string]bool                 // The carrier declines the order SIDE KEY.
	failed   map[string]bool                 // The effect KEY NAME has failed on either side.
	repeats  []string                        // These steps have run although the side had their outcome.
}

// checkoutInput chooses the shape of a run.
type checkoutInput struct {
	Large    string // The result of this step fills a page.
	OrderKey string
	After    string // This run has the same order key, and has to end first.
}

func TestSplitModel(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))

	for seed := range uint64(*splits) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playSplit(t, seed) })
		})
	}
}

func playSplit(t *testing.T, seed uint64) {
	m := &splitModel{splitPair: newSplitPair(t, 1000), rng: rand.New(rand.NewPCG(seed, 7))}
	a, b := m.sides[0], m.sides[1]
	m.facts = map[*splitSide]map[string]facts{a: {}, b: {}}
	m.down = map[string]bool{}
	m.declines = map[string]bool{}
	m.failed = map[string]bool{}
	m.defineWorkflows(a)
	m.defineWorkflows(b)
	m.follow(b, a, m.promote(a))

	orders := []string{"o-1", "o-2", "o-3", "o-4", "o-5", "o-6"}
	runs := map[string]checkoutInput{
		"plain":      {},
		"also-plain": {},
		"early-page": {Large: "bill"},
		"late-page":  {Large: "ship"},
		"first":      {OrderKey: "k"},
		"second":     {OrderKey: "k", After: "first"},
	}
	ids := slices.Sorted(maps.Keys(runs))
	for _, id := range ids {
		input := appendLine(nil, runs[id])
		run := flowapi.Run{Workflow: "w", ID: id, Input: input, OrderKey: runs[id].OrderKey}
		m.must(a.engine.Start(t.Context(), run))
	}
	time.Sleep(time.Second)
	m.work(a, orders, ids, 4)

	// The second master inherits the progress, and the receivers that are down.
	m.mu.Lock()
	for key, known := range m.facts[a] {
		m.facts[b][key] = maps.Clone(known)
	}
	for receiver := range maps.Clone(m.down) {
		m.down["b"+receiver[1:]] = m.down[receiver]
	}
	m.mu.Unlock()

	term := m.split()
	for _, s := range []*splitSide{a, b, a} {
		m.work(s, orders, ids, 1+m.rng.IntN(4))
	}

	lost := m.meet()
	m.heal(term)
	m.wantLost(lost...)
	m.checkDoubts(orders, lost)
	m.finish(orders, ids)
}

// note records a fact. The caller holds m.mu.
func (m *splitModel) note(s *splitSide, key, fact string) {
	if m.facts[s][key] == nil {
		m.facts[s][key] = facts{}
	}
	m.facts[s][key][fact] = true
}

func (m *splitModel) noteLocked(s *splitSide, key, fact string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.note(s, key, fact)
}

// act is the function of each effect and step. In one order and one run, its result differs between the sides.
func (m *splitModel) act(s *splitSide, key, step string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for fact := range m.facts[s][key] {
		if strings.HasPrefix(fact, step+"=") {
			m.repeats = append(m.repeats, fmt.Sprint(key, " ", step, " on ", s.name))
		}
	}

	switch {
	case m.down[s.name+" "+key+" "+step]:
		m.failed[key+" "+step] = true
		return "", errors.New("the receiver is down")
	case step == "ship" && m.declines[s.name+" "+key]:
		m.note(s, key, "ship=declined")
		return "", profiler.Permanent(errors.New("declined"))
	}

	result := "ok"
	if key == "o-1" || key == "flow/w/plain" {
		result = s.name
	}
	m.note(s, key, step+"="+result)
	return result, nil
}

// deliver passes an order through a handler with effects, parts and an undo.
func (m *splitModel) deliver(s *splitSide, id string) error {
	effect := func(ctx context.Context, name string) error {
		_, err := profiler.Effect(ctx, name, "", func(context.Context, string) (string, error) {
			return m.act(s, id, name)
		})
		return err
	}
	items := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(2, nil) }
	pack := func(_ context.Context, _ string, item int) error {
		_, err := m.act(s, id, fmt.Sprint("pack", item))
		return err
	}

	err := s.orders.Deliver(m.t.Context(), id, func(ctx context.Context) error {
		if err := effect(ctx, "charge"); err != nil {
			return err
		}
		if err := profiler.Each(ctx, "pack", items, 1, pack); err != nil {
			return err
		}

		err := effect(ctx, "ship")
		if profiler.IsPermanent(err) {
			m.noteLocked(s, id, "undo")
			if undoErr := profiler.Undo(ctx, "refund", "", func(context.Context, string) error {
				_, err := m.act(s, id, "refund")
				return err
			}); undoErr != nil {
				return undoErr
			}
			m.noteLocked(s, id, "final")
		}
		return err
	})
	if err == nil {
		m.noteLocked(s, id, "done")
	}
	return err
}

// defineWorkflows gives a side a workflow with signals, a child and a compensation.
func (m *splitModel) defineWorkflows(s *splitSide) {
	child := flow.Define("child", func(ctx context.Context, parent string) (string, error) {
		return flow.Step(ctx, "pick", func(context.Context) (string, error) { return m.act(s, parent, "pick") })
	})

	checkout := flow.Define("w", func(ctx context.Context, in checkoutInput) (bool, error) {
		key := "flow/w/" + flow.ID(ctx)
		step := func(name string, options ...flow.StepOption) error {
			_, err := flow.Step(ctx, name, func(context.Context) (string, error) {
				if ahead, _ := s.engine.store.load("flow/w/" + in.After); ahead != nil && ahead.pinned() {
					m.t.Errorf("%s runs %s on %s, want it to wait for the run ahead", key, name, s.name)
				}

				result, err := m.act(s, key, name)
				if name == in.Large {
					result += strings.Repeat("x", pageThreshold)
				}
				return result, err
			}, append(options, flow.Attempts(1000), flow.Backoff(time.Hour))...)
			return err
		}
		receive := func(name string) error {
			_, err := flow.Signal[bool](name).Receive(ctx, 24*time.Hour)
			return err
		}

		for i, stage := range []func() error{
			func() error { return step("bill") },
			func() error { return receive("paid") },
			func() error { return step("ship") },
			func() error { _, err := child.Call(ctx, key); return err },
			func() error { return receive("delivered") },
			func() error { return step("mail") },
		} {
			err := stage()
			if errors.Is(err, flow.ErrCancelled) {
				m.noteLocked(s, key, fmt.Sprint("cancelled in stage ", i))
				if undoErr := step("refund", flow.Compensation()); undoErr != nil {
					return false, undoErr
				}
			}
			if err != nil {
				return false, err
			}
		}

		m.noteLocked(s, key, "done")
		return true, nil
	}, flow.ReturnCancelled())

	s.workflows = []flow.Definition{checkout, child}
}

// work lets one side make random progress. It touches about one in rarity of the messages and runs.
func (m *splitModel) work(s *splitSide, orders, runs []string, rarity int) {
	breakOne := func(key string, steps ...string) {
		m.mu.Lock()
		defer m.mu.Unlock()
		broken := m.rng.IntN(len(steps) + 1)
		for i, step := range steps {
			m.down[s.name+" "+key+" "+step] = i == broken || (step == "refund" && m.rng.IntN(2) == 0)
		}
		m.declines[s.name+" "+key] = !strings.HasPrefix(key, "flow/") && m.rng.IntN(3) == 0
	}

	for _, id := range orders {
		if m.rng.IntN(rarity) > 0 {
			continue
		}

		breakOne(id, "charge", "pack1", "pack2", "ship", "refund")
		_ = m.deliver(s, id) // The handler notes the outcome.
		before, _ := s.mirror.Get(id)
		if m.rng.IntN(6) == 0 && before.State == mirror.InFlight && s.mirror.Cancel(id) == nil {
			m.noteLocked(s, id, "cancel")
		}
	}

	for _, id := range runs {
		if m.rng.IntN(rarity) > 0 {
			continue
		}

		breakOne("flow/w/"+id, "ship", "mail", "refund")
		if m.rng.IntN(4) > 0 {
			m.signal(s, id, "paid")
		}
		if m.rng.IntN(3) == 0 {
			m.signal(s, id, "delivered")
		}

		time.Sleep(time.Second)
		m.retryNow(s, id)
		if m.rng.IntN(5) == 0 {
			c, err := s.engine.CancelOnce(m.t.Context(), named(id))
			m.must(err)
			if c.Cancelled {
				m.noteLocked(s, "flow/w/"+id, "cancel")
			}
			time.Sleep(time.Second)
		}
	}
}

// retryNow ends the pause after a failed step of a run, if there is one.
func (m *splitModel) retryNow(s *splitSide, id string) {
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()

	key := "flow/w/" + id
	if rec, _ := s.engine.store.load(key); rec.pinned() {
		if err := s.engine.RetryNow(ctx, named(id)); err == nil {
			m.noteLocked(s, key, "retry")
		} else if admin.KindOf(err) != admin.KindRefused {
			m.must(err)
		}
	}
	time.Sleep(time.Second)
}

// signal sends a signal, unless the side has acknowledged it before.
func (m *splitModel) signal(s *splitSide, id, name string) {
	m.mu.Lock()
	isSent := m.facts[s]["flow/w/"+id]["signal "+name]
	m.mu.Unlock()

	signal := flowapi.Signal{Workflow: "w", ID: id, Name: name, Key: name, Value: []byte("true")}
	if !isSent && s.engine.Send(m.t.Context(), signal) == nil {
		m.noteLocked(s, "flow/w/"+id, "signal "+name)
	}
}

// meet gives the master the facts that it has to adopt, and returns the keys whose progress it cannot keep.
func (m *splitModel) meet() (lost []string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	ofMaster := m.facts[m.sides[1]]
	for key, theirs := range m.facts[m.sides[0]] {
		ours := ofMaster[key]
		isDoneMessage := theirs["done"] && !strings.HasPrefix(key, "flow/")
		m.t.Logf("%s: the master has %v, and the other side %v", key, ours, theirs)
		switch {
		case ours["done"] && hasSetback(theirs, ours):
			lost = append(lost, key)
		case ours["done"], hasAll(ours, theirs):
		case isDoneMessage && hasSetback(ours, theirs):
			lost = append(lost, key)
			ofMaster[key] = theirs
		case isDoneMessage, hasAll(theirs, ours):
			ofMaster[key] = theirs
		default:
			lost = append(lost, key)
		}
	}
	return lost
}

// hasSetback reports whether a version has a cancel, an undo or a permanent failure that the done one lacks.
func hasSetback(version, done facts) bool {
	return slices.ContainsFunc([]string{"cancel", "undo", "ship=declined"}, func(f string) bool {
		return version[f] && !done[f]
	})
}

// checkDoubts checks that an effect which has failed on either side is still in doubt, unless it has an outcome.
func (m *splitModel) checkDoubts(orders, lost []string) {
	master := m.sides[1]
	for _, id := range orders {
		known := m.facts[master][id]
		hasOutcome := known["charge=ok"] || known["charge=a"] || known["charge=b"]
		wantsDoubt := m.failed[id+" charge"] && !hasOutcome && !slices.Contains(lost, id)
		if got := master.effectsInDoubt(id); wantsDoubt && !slices.Contains(got, "charge") {
			m.t.Errorf("the effects %q of %s are in doubt, want the charge among them", got, id)
		}
	}
}

// finish lets all work end on the master, which sends no acknowledged signal again.
func (m *splitModel) finish(orders, runs []string) {
	master := m.sides[1]
	m.mu.Lock()
	clear(m.down)
	m.mu.Unlock()

	for _, id := range orders {
		_ = m.deliver(master, id) // The handler notes the outcome.
	}
	for _, id := range runs {
		m.signal(master, id, "paid")
		m.signal(master, id, "delivered")
		time.Sleep(time.Second)
		m.retryNow(master, id)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range orders {
		known := m.facts[master][id]
		message, _ := master.mirror.Get(id)
		isRefunded := known["refund=ok"] || known["refund=a"] || known["refund=b"]
		if known["undo"] && !isRefunded && !known["cancel"] {
			m.t.Errorf("%s has %v, want its refund", id, known)
		}
		if known["cancel"] != message.Cancelled() {
			m.t.Errorf("%s is cancelled: %v, want that to match %v", id, message.Cancelled(), known)
		}
	}

	for _, id := range runs {
		known := m.facts[master]["flow/w/"+id]
		want := map[bool]string{false: flowapi.Done, true: flowapi.Cancelled}[known["cancel"]]
		if rec, _ := master.engine.store.load("flow/w/" + id); rec.State != want {
			m.t.Errorf("the run %s has %v and is %s, want it %s", id, known, rec.State, want)
		}
	}
	if len(m.repeats) > 0 {
		m.t.Errorf("these have run again: %q, want none", m.repeats)
	}
}
