package ledger_test

import (
	"fmt"
	"iter"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// countingStore is a [ledger.Agenda] that counts the reads of single records, and the searches.
type countingStore struct {
	ledger.Store
	reads, searches int
}

var _ ledger.Agenda = (*countingStore)(nil)

func (s *countingStore) Load(key string) record.Record {
	s.reads++
	return s.Store.Load(key)
}

func (s *countingStore) Peek(key string) record.Record {
	s.reads++
	return s.Store.Peek(key)
}

func (s *countingStore) InFlight(workflow string) iter.Seq[record.Record] {
	s.searches++
	return s.Store.InFlight(workflow)
}

func (s *countingStore) Finished(size int, from string, visit func(*record.Record)) string {
	s.searches++
	return s.Store.Finished(size, from, visit)
}

func (s *countingStore) Due(workflow string) iter.Seq[*record.Record] { return s.Outlines(workflow) }

func (s *countingStore) Outlines(string) iter.Seq[*record.Record] {
	s.searches++
	return func(func(*record.Record) bool) {}
}

func (s *countingStore) SetAside(string) []string {
	s.searches++
	return nil
}

// applyBeside applies a call beside so many failed messages in flight, and as many that have ended in doubt. It returns
// what that call has read.
func applyBeside(t *testing.T, others int, c ledger.Call) (reads, searches int) {
	store := &countingStore{Store: new(memory.Cluster).Promote(false)}
	l := ledger.New(store)
	program := l.NewSession()
	defer program.Close()

	// The first such delivery of a workflow in each term does search, for the messages that are set aside.
	must(program.Call(ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: "first", Attempts: 1}))
	must(program.Call(ledger.Call{Op: ledger.OpEnd, Mode: ledger.Completed}))
	if store.searches > 1 {
		t.Errorf("the first delivery makes %d searches, want at most one", store.searches)
	}

	begin := func(id string) {
		must(program.Call(ledger.Call{Op: ledger.OpBegin, Workflow: "orders", Message: id}))
		must(program.Call(ledger.Call{Op: ledger.OpEffect, Effect: "charge"}))
	}
	for i := range others {
		for _, mode := range []ledger.Mode{ledger.Failed, ledger.Permanent} {
			begin(fmt.Sprint(mode, i))
			must(program.Call(ledger.Call{Op: ledger.OpEnd, Mode: mode}))
		}
	}
	switch c.Op {
	case ledger.OpBegin:
	case ledger.OpPublish, ledger.OpPublishEnd:
		must(program.Call(ledger.Call{Op: ledger.OpBegin, Mode: ledger.Again, Workflow: "orders", Message: "reported"}))
		c.Step = "ship"
		c.Parcel = "p-1"
	default:
		begin("in progress")
	}

	store.reads, store.searches = 0, 0
	if _, err := program.Apply(&c); err != nil {
		t.Errorf("the call %s %q fails: %v", c.Op, c.Mode, err)
	}
	return store.reads, store.searches
}

// Apply runs in the goroutine that reads a program's stream, so all its deliveries wait for it. A call that lists
// messages has to do that in Commit; see Answer.WaitsAlone.
func TestNoCallReadsMoreBesideABacklog(t *testing.T) {
	for op, modes := range ledger.Modes {
		for _, mode := range modes {
			c := ledger.Call{Op: op, Mode: mode, Workflow: "orders", Message: "o-17", Effect: "charge", Attempts: 1}
			alone, _ := applyBeside(t, 0, c)
			if reads, searches := applyBeside(t, 20, c); reads != alone || searches > 0 {
				t.Errorf("the call %s %q reads %d records and makes %d searches, want %d records and no search",
					op, mode, reads, searches, alone)
			}
		}
	}
}
