package ledger_test

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// faultyStore counts the writes of records. It can reject them, and lose its lease.
type faultyStore struct {
	*memory.Store
	writes       atomic.Int32
	full, lapsed atomic.Bool
}

func (s *faultyStore) Save(r *record.Record) error {
	if s.full.Load() {
		return memory.ErrFull
	}
	s.writes.Add(1)
	return s.Store.Save(r)
}

func (s *faultyStore) Lease() time.Duration {
	if s.lapsed.Load() {
		return 0
	}
	return s.Store.Lease()
}

// beginEffects begins a delivery and n effects, and returns their answers, which still need a commit.
func beginEffects(t *testing.T, s *ledger.Session, delivery uint64, n int) (all []ledger.Pending) {
	t.Helper()
	id := strconv.FormatUint(delivery, 10)
	begin := &call.Begin{Delivery: delivery, Workflow: "orders", Message: id}
	if _, err := s.Call(begin); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		c := &call.Effect{Delivery: delivery, Name: "ship", ID: strconv.Itoa(i)}
		a, err := s.Apply(c)
		if err != nil || !a.NeedsCommit() {
			t.Fatalf("the effect %d got %+v, %v", i, a, err)
		}
		all = append(all, ledger.Pending{Answer: a})
	}
	return all
}

func TestSharedCommitPermitsNothingOfAnEarlierTerm(t *testing.T) {
	l := ledger.New(new(memory.Cluster).Promote(false))
	s := l.NewSession()
	all := beginEffects(t, s, 1, 1)
	l.Open()
	all = append(all, beginEffects(t, s, 2, 1)...)
	s.Commit(all)
	if p := all[0]; !errors.Is(p.Err, ledger.ErrNotMaster) || p.Answer.Left != 0 {
		t.Errorf("the effect of the earlier term got %v, %v", p.Answer.Left, p.Err)
	}
	if p := all[1]; p.Err != nil || p.Answer.Left == 0 {
		t.Errorf("the effect of this term got %v, %v", p.Answer.Left, p.Err)
	}
}

func TestSharedCommitReadsTheLeaseAfterItsWait(t *testing.T) {
	c := new(memory.Cluster)
	store := &faultyStore{Store: c.Promote(false)}
	c.BeforeCommit = func() error { store.lapsed.Store(true); return nil }
	s := ledger.New(store).NewSession()
	all := beginEffects(t, s, 1, 3)
	s.Commit(all)
	for i, p := range all {
		if !errors.Is(p.Err, ledger.ErrNotMaster) {
			t.Errorf("the effect %d got %v", i, p.Err)
		}
	}
}

func TestEffectsThatBeginTogetherShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(memory.Cluster)
		store := &faultyStore{Store: c.Promote(false)}
		s := ledger.New(store).NewSession()
		all := beginEffects(t, s, 1, ledger.MaxEffects)
		s.Commit(all)
		if err := all[len(all)-1].Err; err != nil || store.writes.Load() > 2 {
			t.Errorf("%d writes, error %v", store.writes.Load(), err)
		}
		c.Promote(true)
		if n := len(c.Records()[0].Effects); n != len(all) {
			t.Errorf("the next master finds %d effects", n)
		}
	})
}

func TestEffectDoesNotBeginIfItsSharedWriteFails(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Second} { // after the wait, the timer has tried the write
		synctest.Test(t, func(t *testing.T) {
			c := new(memory.Cluster)
			store := &faultyStore{Store: c.Promote(false)}
			s := ledger.New(store).NewSession()
			all := beginEffects(t, s, 1, 200)
			store.full.Store(true)
			time.Sleep(wait)
			s.Commit(all)
			stored := len(c.Records()[0].Effects)
			for i, p := range all {
				if (p.Err == nil) != (i < stored) {
					t.Fatalf("%d effects are stored, and the effect %d got %v", stored, i, p.Err)
				}
			}
		})
	}
}

func TestEndsOfParallelEffectsShareAWrite(t *testing.T) {
	const effects = 100
	for name, tt := range map[string]struct {
		ends   int
		then   func(*ledger.Session)
		writes int
	}{
		"the last effect ends":  {effects, func(*ledger.Session) {}, 1},
		"one effect goes on":    {effects - 1, func(*ledger.Session) { time.Sleep(3 * time.Millisecond) }, 1},
		"the program is killed": {effects - 1, (*ledger.Session).Close, 2}, // The second write ends the attempt.
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := new(memory.Cluster)
				store := &faultyStore{Store: c.Promote(false)}
				s := ledger.New(store).NewSession()
				all := beginEffects(t, s, 1, effects)
				s.Commit(all)
				store.writes.Store(0)
				for i := range tt.ends {
					s.Post(&call.EffectEnd{Delivery: 1, Name: "ship", ID: strconv.Itoa(i), Outcome: call.Completed})
				}

				tt.then(s)
				if n := store.writes.Load(); int(n) != tt.writes {
					t.Errorf("%d writes, want %d", n, tt.writes)
				}

				for i, e := range c.Records()[0].Effects[:tt.ends] {
					if e.State != record.EffectCompleted {
						t.Fatalf("the end of the effect %d is not written", i)
					}
				}
			})
		})
	}
}

func TestPermissionDoesNotPassToTheNextTerm(t *testing.T) {
	s := newScene()
	a := must(s.session.Call(s.callOf(parseCommand("begin"))))
	if s.ledger.Open(); time.Until(a.Until()) > 0 {
		t.Error("the delivery may go on")
	}
}

func TestSharedWritePermitsNothingForAProgramThatHasDied(t *testing.T) {
	s := newScene().session
	all := beginEffects(t, s, 1, 2)
	s.Close()
	if s.Commit(all); all[1].Err == nil {
		t.Error("the effect may begin")
	}
}

// A method that is called through the interface call.Call would move each call of each program to the heap.
func TestCallStaysOffTheHeap(t *testing.T) {
	to := ledger.Caller{Session: ledger.New(new(memory.Cluster).Promote(false)).NewSession()}
	must(to.Call(&call.Begin{Delivery: 7, Workflow: "orders", Message: "o-17"}))

	allocations := testing.AllocsPerRun(100, func() {
		must(to.Call(&call.Renew{Delivery: 7}))
		to.Post(&call.Renew{Delivery: 7})
	})
	if allocations > 0 {
		t.Errorf("two renewals take %v allocations, want none", allocations)
	}
}
