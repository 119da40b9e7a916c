package ledger_test

import (
	"fmt"
	"iter"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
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
func applyBeside(t *testing.T, others int, c call.Call) (reads, searches int) {
	store := &countingStore{Store: new(memory.Cluster).Promote(false)}
	l := ledger.New(store)
	program := l.NewSession()
	defer program.Close()

	// The first such delivery of a workflow in each term does search, for the messages that are set aside.
	must(program.Call(&call.Begin{Workflow: "orders", Message: "first", Attempts: 1}))
	must(program.Call(&call.End{Outcome: call.Completed}))
	if store.searches > 1 {
		t.Errorf("the first delivery makes %d searches, want at most one", store.searches)
	}

	begin := func(id string) {
		must(program.Call(&call.Begin{Workflow: "orders", Message: id}))
		must(program.Call(&call.Effect{Name: "charge"}))
	}
	for i := range others {
		for _, mode := range []call.Outcome{call.Failed, call.Permanent} {
			begin(fmt.Sprint(mode, i))
			must(program.Call(&call.End{Outcome: mode}))
		}
	}
	switch c.(type) {
	case *call.Begin, *call.BeginReport:
	case *call.Publish, *call.PublishEnd:
		must(program.Call(&call.BeginReport{Workflow: "orders", Message: "reported"}))
	default:
		begin("in progress")
	}

	store.reads, store.searches = 0, 0
	if _, err := program.Apply(c); err != nil {
		t.Errorf("the call %s fails: %v", call.Append(nil, c), err)
	}
	return store.reads, store.searches
}

// Apply runs in the goroutine that reads a program's stream, so all its deliveries wait for it. A call that lists
// messages has to do that in Commit; see Answer.WaitsAlone.
func TestNoCallReadsMoreBesideABacklog(t *testing.T) {
	const workflow, id = "orders", "o-17"
	calls := []call.Call{
		&call.Begin{Workflow: workflow, Message: id, Attempts: 1},
		&call.Begin{Workflow: workflow, Message: id, Resume: true},
		&call.Begin{Workflow: workflow, Message: id, Source: record.Ordered},
		&call.BeginReport{Workflow: workflow, Message: id},
		&call.BeginReport{Workflow: workflow, Message: id, Once: true},
		&call.Effect{Name: "charge"}, &call.Undo{Name: "refund"}, &call.Each{Name: "rows"},
		&call.Step{Name: "check"}, &call.StepEnd{}, &call.Renew{}, &call.Results{}, &call.Lease{},
		&call.Publish{Name: "ship", Parcel: "p-1"}, &call.Commit{}, &call.Seen{ID: id},
		&call.Due{Workflow: workflow}, &call.Reported{Workflow: workflow},
		&call.Exhausted{Workflow: workflow, Message: id}, &call.Signal{}, &call.Work{}, &call.WorkEnd{},
	}
	for _, outcome := range []call.Outcome{call.Completed, call.Failed, call.Permanent} {
		calls = append(calls,
			&call.End{Outcome: outcome},
			&call.EffectEnd{Name: "charge", Outcome: outcome},
			&call.PublishEnd{Parcel: "p-1", Outcome: outcome},
			&call.Inner{Workflow: workflow, Message: id, Outcome: outcome})
	}

	for _, c := range calls {
		alone, _ := applyBeside(t, 0, c)
		if reads, searches := applyBeside(t, 20, c); reads != alone || searches > 0 {
			t.Errorf("the call %s reads %d records and makes %d searches, want %d records and no search",
				call.Append(nil, c), reads, searches, alone)
		}
	}
}
