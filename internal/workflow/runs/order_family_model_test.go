package runs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// familyModel is an orderModel whose runs do their work in children and grandchildren. A family is a root run with its
// descendants.
//
// Each family has a ticket, a number that gives its expected position in the order. The family gets a new, higher
// ticket whenever its root is started, or is retried after it has ended. For each order key, the receiver checks that
// calls never overlap, and that they arrive in the order of their tickets.
type familyModel struct {
	orderModel
	undone int // This counts the compensations that were called. mu guards it.
}

// call is a step that calls the receiver.
func (m *familyModel) call(ctx context.Context, name string, u update) error {
	return do(name, func(context.Context) error { return m.receive(u, false) })(ctx)
}

// work makes two calls with a pause between them.
func (m *familyModel) work(ctx context.Context, u update) (bool, error) {
	if err := m.call(ctx, "open", u); err != nil {
		return false, err
	}
	if err := flow.Sleep(ctx, time.Duration(u.N%3)*time.Second); err != nil {
		return false, err
	}
	return true, m.call(ctx, "close", u)
}

// undoing wraps body in a workflow function that runs a compensation after a cancel.
func (m *familyModel) undoing(body familyFunc) familyFunc {
	return func(ctx context.Context, u update) (bool, error) {
		_, err := body(ctx, u)
		if !errors.Is(err, flow.ErrCancelled) {
			return true, err
		}

		undo := do("undo", func(context.Context) error {
			m.mu.Lock()
			m.undone++
			m.mu.Unlock()
			return m.receive(u, false)
		}, flow.Compensation())
		return false, errors.Join(err, undo(ctx))
	}
}

type familyFunc = func(context.Context, update) (bool, error)

// workflows returns the root workflow w, and the workflows of its descendants. Each run of w calls one child, which may
// call a grandchild.
func (m *familyModel) workflows(rootCompensates bool) []flow.Definition {
	byKey := flow.OrderBy(func(u update) string { return strconv.Itoa(u.Key) })
	plain := flow.Define("plain", m.work, flow.Attempts(2))
	saga := flow.Define("saga", m.undoing(m.work), flow.Attempts(2), flow.ReturnCancelled())
	ordered := flow.Define("ordered", m.work, flow.Attempts(2), byKey)
	between := flow.Define("between", saga.Call)
	orderedBetween := flow.Define("ordered-between", saga.Call, byKey)
	children := []*flow.Workflow[update, bool]{saga, ordered, between, plain, orderedBetween}

	root := func(ctx context.Context, u update) (bool, error) {
		if err := m.call(ctx, "prepare", u); err != nil {
			return false, err
		}
		return children[(u.N+u.Key)%len(children)].Call(ctx, u)
	}

	w := flow.Define("w", root, flow.Attempts(2))
	if rootCompensates {
		w = flow.Define("w", m.undoing(root), flow.Attempts(2), flow.ReturnCancelled())
	}
	return []flow.Definition{w, plain, saga, ordered, between, orderedBetween}
}

// members returns the committed records of a run and of its descendants, the root first.
func (m *familyModel) members(u update) (all []*Record) {
	m.lab.insist(func(ctx context.Context, e *Engine) bool {
		t := e.current()
		root, _, _ := e.Read(u.run())
		if t == nil || root == nil {
			return false
		}

		all = []*Record{root}
		for i := 0; i < len(all); i++ {
			for _, c := range e.store.children(all[i]) {
				if rec, _ := e.store.load(c.key); rec != nil {
					all = append(all, rec)
				}
			}
		}
		return t.commit(ctx, nil) == nil
	})
	return all
}

// resumeGivenUp retries each given-up run of a family separately, and reports whether all its runs have ended.
func (m *familyModel) resumeGivenUp(u update) (haveEnded bool) {
	haveEnded = true
	for _, rec := range m.members(u) {
		haveEnded = haveEnded && !rec.pinned()
		if rec.State == flowapi.GivenUp {
			_ = m.lab.master().Retry(m.lab.t.Context(), runOf(rec.Message.ID)) // A later call tries again.
		}
	}
	return haveEnded
}

// retryFamily retries a root that has failed or was cancelled, once all its descendants have ended.
func (m *familyModel) retryFamily(u update) {
	if !m.resumeGivenUp(u) || m.committedState(u) == flowapi.Done {
		return
	}

	time.Sleep(time.Second) // A call with the former ticket may still be on its way.
	m.drawTicket(u)
	attempts := m.members(u)[0].Message.Attempts
	m.lab.insist(func(ctx context.Context, e *Engine) bool {
		root := m.members(u)[0]
		return root.pinned() || root.Message.Attempts != attempts || e.Retry(ctx, u.run()) == nil
	})
}

// cancel cancels a family. It repeats the request if a takeover interrupts it. An ordinary Cancel, if repeated, would
// end a run that is still undoing its work. So this function sends the same request as CancelOnce, which is safe to
// repeat.
func (m *familyModel) cancel(u update) {
	m.lab.insist(func(ctx context.Context, e *Engine) bool {
		if hasUnlistedChild(e) {
			return false
		}
		err := e.serve(ctx, request{Cancel: new(u.run())})
		return err == nil || admin.KindOf(err) == kindEnded
	})
}

// hasUnlistedChild reports whether a child exists that its parent's journal does not list. That happens if a master
// dies just after it has started the child. No cancel reaches the child until the parent has repeated that start.
func hasUnlistedChild(e *Engine) bool {
	t := e.current()
	if t == nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range t.runs {
		parent, _ := t.store.load(r.parent)
		isThisRun := func(c *child) bool { return c.key == key }
		if parent != nil && !slices.ContainsFunc(t.store.children(parent), isThisRun) {
			return true
		}
	}
	return false
}

// operate starts the runs of one order key, and cancels or retries them at random. It reports whether all runs of that
// key have ended.
func (m *familyModel) operate(key int) (haveEnded bool) {
	for n := range modelRunsPerKey {
		u := update{key, n}
		m.drawTicket(u)
		m.lab.insist(func(ctx context.Context, e *Engine) bool { return e.Start(ctx, u.run()) == nil })

		for range 3 {
			m.lab.jitter(time.Second)
			if earlier := (update{key, max(0, n-m.intN(4))}); m.intN(3) == 0 {
				m.cancel(earlier)
			} else {
				m.retryFamily(earlier)
			}
		}
	}

	m.lab.insist(func(context.Context, *Engine) bool {
		time.Sleep(2 * time.Second)
		haveEnded = true
		for n := range modelRunsPerKey {
			haveEnded = m.resumeGivenUp(update{key, n}) && haveEnded
		}
		return haveEnded
	})
	return haveEnded
}

// describeUnfinished lists the runs of a key that have not ended.
func (m *familyModel) describeUnfinished(key int) (text string) {
	for n := range modelRunsPerKey {
		for _, rec := range m.members(update{key, n}) {
			if rec.pinned() {
				text += fmt.Sprintf("\n%s: %s", rec.Message.ID, appendLine(nil, rec.Header))
			}
		}
	}
	return text
}

// Parents are cancelled and retried while their descendants work, compensate, fail and are given up. Meanwhile masters
// and programs die, and networks are cut.
func TestRandomFamiliesOfOneKeyKeepTheirOrder(t *testing.T) {
	seedsPerProgram := uint64(system.Count(1, 4))
	var undone int
	for i := range seedsPerProgram * *programs {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { undone += tryFamilies(t, seed) })
		})
	}
	t.Logf("%d compensations were called", undone)
}

func tryFamilies(t *testing.T, seed uint64) (undone int) {
	m := &familyModel{orderModel: orderModel{
		random:   rand.New(rand.NewPCG(seed, 3)),
		tickets:  map[update]int{},
		isMended: map[update]bool{},
	}}

	ways := []string{diesKeeping, diesLosing, programDies, handsOver, isCutOff}
	faults := map[int]string{}
	for range 9 {
		faults[1+m.intN(500)] = ways[m.intN(len(ways))]
	}
	m.lab = newLab(t, seed, faults, m.workflows(seed%3 == 0)...)

	var operators sync.WaitGroup
	for key := range modelKeys {
		operators.Go(func() {
			if !m.operate(key) {
				t.Errorf("the runs of the key %d have not ended within an hour: %s", key, m.describeUnfinished(key))
			}
		})
	}
	operators.Wait()

	m.mu.Lock()
	defer m.mu.Unlock()
	return m.undone
}
