package runs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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

const (
	modelKeys       = 3
	modelRunsPerKey = 8
)

// update is the input of a run in the model.
type update struct{ Key, N int }

// run returns the run of an update. The ids descend, so that they do not suggest the right order.
func (u update) run() flowapi.Run {
	run := keyed(fmt.Sprint(99-u.N, "-", u.Key), strconv.Itoa(u.Key))
	run.Input = appendLine(nil, u)
	return run
}

// orderModel is a receiver that knows the right order. A run draws a ticket when it is started, and a new one when it
// is retried after a failure or a cancel. The calls for one key must not overlap, and their tickets must not descend.
type orderModel struct {
	lab *lab

	mu         sync.Mutex // It guards the fields below.
	random     *rand.Rand
	lastTicket int
	tickets    map[update]int
	isMended   map[update]bool // These runs no longer fail permanently.
	hasArrived map[update]bool
	served     [modelKeys]int // This is the ticket of the last call for each key.
	isInCall   [modelKeys]bool
}

func (m *orderModel) intN(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.random.IntN(n)
}

func (m *orderModel) drawTicket(u update) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isMended[u] = m.tickets[u] > 0
	m.lastTicket++
	m.tickets[u] = m.lastTicket
}

// receive is a call that takes some time, and ignores a cancel.
func (m *orderModel) receive(u update, isLast bool) error {
	m.mu.Lock()
	if m.isInCall[u.Key] || m.tickets[u] < m.served[u.Key] {
		m.lab.t.Errorf("%+v calls with the ticket %d after the ticket %d; that call is still open: %v",
			u, m.tickets[u], m.served[u.Key], m.isInCall[u.Key])
	}
	m.served[u.Key] = m.tickets[u]
	m.isInCall[u.Key] = true
	m.mu.Unlock()

	m.lab.jitter(400 * time.Millisecond)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.isInCall[u.Key] = false
	switch luck := m.random.IntN(12); {
	case luck < 2:
		return errors.New("timeout")
	case luck < 4:
		return flow.RetryAfter(errors.New("busy"), 2*time.Second)
	case luck == 4 && !m.isMended[u]:
		return flow.Permanent(errors.New("declined"))
	}

	if isLast {
		m.hasArrived[u] = true
	}
	return nil
}

func (m *orderModel) workflow(ctx context.Context, u update) (bool, error) {
	if err := do("open", func(context.Context) error { return m.receive(u, false) })(ctx); err != nil {
		return false, err
	}
	if err := flow.Sleep(ctx, time.Duration(u.N%3)*time.Second); err != nil {
		return false, err
	}
	return true, do("close", func(context.Context) error { return m.receive(u, true) })(ctx)
}

// committedState returns a state of the run that no takeover can undo.
func (m *orderModel) committedState(u update) (state string) {
	m.lab.insist(func(ctx context.Context, e *Engine) bool {
		t := e.current()
		rec, _, _ := e.Read(u.run())
		if t == nil || rec == nil {
			return false
		}
		state = rec.State
		return t.commit(ctx, nil) == nil
	})
	return state
}

// mend retries a run that has stopped without success.
func (m *orderModel) mend(u update) {
	switch state := m.committedState(u); state {
	case flowapi.GivenUp:
		_ = m.lab.master().Retry(m.lab.t.Context(), u.run()) // A later call tries again.
	case flowapi.Failed, flowapi.Cancelled:
		time.Sleep(time.Second) // A call with the former ticket may still be on its way.
		m.drawTicket(u)
		m.lab.insist(func(ctx context.Context, e *Engine) bool {
			return m.committedState(u) != state || e.Retry(ctx, u.run()) == nil
		})
	}
}

// operate is the client and the operator of one key. It returns when all runs of that key are done.
func (m *orderModel) operate(key int) {
	start := func(u update) {
		m.lab.insist(func(ctx context.Context, e *Engine) bool { return e.Start(ctx, u.run()) == nil })
	}

	for n := range modelRunsPerKey {
		m.drawTicket(update{key, n})
		start(update{key, n})
		m.lab.jitter(time.Second)

		switch earlier := (update{key, m.intN(n + 1)}); m.intN(3) {
		case 0:
			start(earlier)
		case 1:
			m.mend(earlier)
		default:
			m.lab.insist(func(ctx context.Context, e *Engine) bool {
				err := e.Cancel(ctx, earlier.run())
				return err == nil || admin.KindOf(err) == admin.KindRefused
			})
		}
	}

	m.lab.insist(func(context.Context, *Engine) bool {
		time.Sleep(2 * time.Second)
		areDone := true
		for n := range modelRunsPerKey {
			m.mend(update{key, n})
			areDone = areDone && m.committedState(update{key, n}) == flowapi.Done
		}
		return areDone
	})
}

// Runs fail, sleep, and are given up, cancelled and retried. Meanwhile masters and programs die, and networks are cut.
func TestRandomRunsOfOneKeyKeepTheirOrder(t *testing.T) {
	seedsPerProgram := uint64(system.Count(2, 8))
	for i := range seedsPerProgram * *programs {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { tryOrder(t, seed) })
		})
	}
}

func tryOrder(t *testing.T, seed uint64) {
	m := &orderModel{
		random:     rand.New(rand.NewPCG(seed, 2)),
		tickets:    map[update]int{},
		isMended:   map[update]bool{},
		hasArrived: map[update]bool{},
	}

	ways := []string{diesKeeping, diesLosing, programDies, handsOver, isCutOff}
	faults := map[int]string{}
	for range 9 {
		faults[1+m.intN(300)] = ways[m.intN(len(ways))]
	}
	m.lab = newLab(t, seed, faults, flow.Define("w", m.workflow, flow.Attempts(2), flow.Concurrency(2)))

	var operators sync.WaitGroup
	for key := range modelKeys {
		operators.Go(func() { m.operate(key) })
	}
	operators.Wait()

	m.mu.Lock()
	defer m.mu.Unlock()
	if got, want := len(m.hasArrived), modelKeys*modelRunsPerKey; got != want {
		t.Errorf("%d runs have arrived, want %d", got, want)
	}
}
