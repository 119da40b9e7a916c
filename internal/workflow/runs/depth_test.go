package runs

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func nested(depth int) []byte { return []byte(strings.Repeat("[", depth) + strings.Repeat("]", depth)) }

func TestDeepValuesAreRefused(t *testing.T) {
	a, _ := pair(t, nil)
	a.work(flowapi.Workflow{Name: "w"})
	tooDeep := nested(flowapi.MaxDepth + 1)

	err := a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1", Input: tooDeep})
	if admin.KindOf(err) != admin.KindTooLarge {
		t.Fatalf("a deep input gives the error %v, want a refusal", err)
	}

	a.must(a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1", Input: nested(flowapi.MaxDepth)}))
	err = a.Send(t.Context(), flowapi.Signal{Workflow: "w", ID: "1", Name: "s", Key: "k", Value: tooDeep})
	if admin.KindOf(err) != admin.KindTooLarge {
		t.Errorf("a deep signal gives the error %v, want a refusal", err)
	}

	a.report(<-a.tasks, flowapi.Report{Op: flowapi.OpComplete, Result: tooDeep})
	if got := a.state("1"); got != flowapi.GivenUp {
		t.Errorf("a run with a deep result is %s, want given-up", got)
	}
}

func TestStoredRunMayPassItsDeepValueOn(t *testing.T) {
	a, b := pair(t, nil)
	deep := nested(2 * flowapi.MaxDepth)

	rec := &Record{Header: Header{Format: format, State: flowapi.Running}}
	rec.Message.ID = keyOf(named("1"))
	rec.add(Event{Type: EventStarted, Value: deep})
	at, err := a.store.save(rec)
	a.must(err)
	a.must(a.store.awaitCommit(t.Context(), at))

	b.lead(2, a)
	b.work(flowapi.Workflow{Name: "w"})
	task := <-b.tasks
	b.step(task, "echo#1", string(deep))
	b.must(b.Start(t.Context(), flowapi.Run{Workflow: "c", ID: "w/1/(c)#1", Input: deep, Child: true}))
}
