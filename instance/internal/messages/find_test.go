package messages

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

func TestWorkflowFindsADeliveryWhoseIDAnotherWorkflowUsedFirst(t *testing.T) {
	m := newMaster(t)
	m.cfg.Ledger = m.cfg.Mirror.Deliveries().(ledger.Keeper).Ledger()
	program := m.cfg.Ledger.NewSession()
	deliver := func(workflow string, outcome call.Outcome) {
		_, err := program.Call(&call.Begin{Delivery: 1, Workflow: workflow, Message: "o-1"})
		m.must(err)
		_, err = program.Call(&call.End{Delivery: 1, Outcome: outcome})
		m.must(err)
	}
	deliver("orders", call.Completed)
	deliver("billing", call.Permanent)

	second := admin.MessageRef{ID: "o-1", Workflow: "billing"}
	expect := func(got admin.Message, err error, state string) {
		t.Helper()
		if err != nil || got.Key != "o-1 (billing)" || got.State != state {
			t.Fatalf("got %q in the state %q, want that of billing in %q; error: %v", got.Key, got.State, state, err)
		}
	}
	shown, err := m.Show(t.Context(), second, false)
	expect(shown.Message, err, admin.MessageFailed)
	changed, err := m.Retry(t.Context(), second)
	expect(changed, err, admin.MessageInFlight)
	changed, err = m.Cancel(t.Context(), second)
	expect(changed, err, admin.MessageCancelled)
	expect(m.show("o-1 (billing)", false).Message, nil, admin.MessageCancelled)
	if first := m.show("o-1", false); first.Workflow != "orders" || first.State != admin.MessageDone {
		t.Errorf("the id alone names a message of %s in the state %s", first.Workflow, first.State)
	}

	m.report("o-2 (billing)", admin.StepWorkflow, "billing", admin.StepStarted)
	_, err = m.Cancel(t.Context(), admin.MessageRef{ID: "o-2", Workflow: "billing"})
	if admin.KindOf(err) != admin.KindUnknown {
		t.Errorf("a reported message whose id only looks like a second key is found; error: %v", err)
	}
}

func TestNoDescriptionOfADeliveryHasItsResultsOrItsResponse(t *testing.T) {
	m := newMaster(t)
	program := m.cfg.Mirror.Deliveries().(ledger.Keeper).Ledger().NewSession()
	const secret = "4111-1111"
	for _, c := range []call.Call{
		&call.Begin{Workflow: "orders", Message: "o-1"},
		&call.Effect{Name: "charge"},
		&call.EffectEnd{Name: "charge", Outcome: call.Completed, Result: []byte(`"` + secret + `"`)},
		&call.End{Outcome: call.Permanent, Reply: delivery.Reply{Body: []byte(secret)}},
	} {
		_, err := program.Call(c)
		m.must(err)
	}
	e, _ := m.entries.Message("o-1")
	if n := strings.Count(string(e.Value), secret); n != 2 {
		t.Fatalf("the entry has %d of the two texts", n)
	}
	entry := cacheentry.DescribeEntry(e.Key, e.Value, e.InFlight)
	text, err := json.Marshal([]any{
		m.List(t.Context(), admin.MessageQuery{Limit: 1}), m.show("o-1", false), entry,
		cacheentry.DescribeItem("c", entry, e.Value).Message,
		cacheentry.DescribeChange("c", 1, admin.OpPut, e.Key, e.Value, false),
	})
	m.must(err)
	if strings.Contains(string(text), secret) {
		t.Errorf("it appears in %s", text)
	}
}
