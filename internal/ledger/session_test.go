package ledger_test

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/ledger/memory"
)

// faultyStore counts the writes of records. It can reject them, and lose its lease.
type faultyStore struct {
	*memory.Store
	writes       atomic.Int32
	full, lapsed atomic.Bool
}

func (s *faultyStore) Save(r *ledger.Record) error {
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
	begin := ledger.Call{Op: ledger.OpBegin, Delivery: delivery, Name: "orders", ID: strconv.FormatUint(delivery, 10)}
	if _, err := s.Call(begin); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		c := ledger.Call{Op: ledger.OpEffect, Delivery: delivery, Name: "ship", ID: strconv.Itoa(i)}
		a, err := s.Apply(&c)
		if err != nil || !a.NeedsCommit() {
			t.Fatalf("the effect %d got %+v, %v", i, a, err)
		}
		all = append(all, ledger.Pending{Call: c, Answer: a})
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
