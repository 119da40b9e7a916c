package ledger_test

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Release 0.14.0 and the earlier ones stored the start of a decision, and could be cut off after it.
func TestUndoWhoseDecisionWasCutOffIsDecidedInItsPlace(t *testing.T) {
	var cluster memory.Cluster
	store := cluster.Promote(false)
	left := record.New(record.Delivery, "o-17", "orders", record.StageActive)
	left.Undos = []record.Undo{{Key: codec.UndoKey("refund", ""), Tries: 1}}
	if err := store.Save(&left); err != nil {
		t.Fatal(err)
	}

	s := ledger.New(store).NewSession()
	if a := must(s.Call(&call.Begin{Workflow: "orders", Message: "o-17"})); len(a.Undos) > 0 {
		t.Errorf("the delivery begins with the undos %v, want none", a.Undos)
	}

	must(s.Call(&call.Undo{Name: "refund"}))
	if r := cluster.Records()[0]; len(r.Undos) != 1 || r.OwedUndo() != "refund" {
		t.Errorf("the record has the undos %+v, want only refund", r.Undos)
	}
}

// Each write contains the whole record, and a handler may decide on all its undos at once.
func TestManyUndosThatAreDecidedTogetherShareWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := new(memory.Cluster)
		store := &faultyStore{Store: cluster.Promote(false)}
		s := ledger.New(store).NewSession()
		must(s.Call(&call.Begin{Workflow: "orders", Message: "o-17"}))
		for i := range ledger.MaxEffects {
			must(s.Call(&call.Undo{Name: "refund", ID: strconv.Itoa(i)}))
		}
		must(s.Call(&call.Effect{Name: "refund", ID: "0"}))

		if n := store.writes.Load(); n > 101 {
			t.Errorf("%d writes, want one for each of the first 100 undos, and one for the others", n)
		}
		cluster.Promote(true)
		if n := len(cluster.Records()[0].Undos); n != ledger.MaxEffects {
			t.Errorf("the next master finds %d undos, want all", n)
		}
	})
}

func TestUndoIsNotRefusedForAWriteThatFailedEarlier(t *testing.T) {
	cluster := new(memory.Cluster)
	store := &faultyStore{Store: cluster.Promote(false)}
	s := ledger.New(store).NewSession()
	must(s.Call(&call.Begin{Workflow: "orders", Message: "o-17"}))
	must(s.Call(&call.Effect{Name: "charge"}))
	store.full.Store(true)
	s.Post(&call.EffectEnd{Name: "charge", Outcome: call.Completed})

	if _, err := s.Call(&call.Renew{Commits: true}); !errors.Is(err, memory.ErrFull) {
		t.Errorf("while the store is full, the call before the undo got %v", err)
	}

	store.full.Store(false)
	if _, err := s.Call(&call.Renew{Commits: true}); err != nil {
		t.Errorf("after the store has room again, the call before the undo got %v", err)
	}
	cluster.Promote(true)
	if r := cluster.Records()[0]; !r.Has(record.EffectCompleted) {
		t.Errorf("the next master finds the effects %+v, want a completed charge", r.Effects)
	}
}
