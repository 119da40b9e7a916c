package messages

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A topic that is created anew reuses the offsets of all orders that had failed.
func TestFewReplacedRecordsTakeTheRoomOfDoneIDs(t *testing.T) {
	const each, kept = 300, 100
	m := newMaster(t, func(cfg *cache.Config) {
		cfg.Caches = []cache.Spec{{Name: cache.DefaultName, MaxEntries: 2*each + kept, Eternal: true}}
	})
	program := m.cfg.Ledger.NewSession()
	consume := func(id, stamp string, charge, end call.Outcome) (warning string) {
		begin := &call.Begin{Source: record.Ordered, Workflow: "orders", Message: id, Stamp: stamp}
		answer, err := program.Apply(begin)
		m.must(err)

		program.Post(&call.Effect{Name: "charge"})
		program.Post(&call.EffectEnd{Name: "charge", Outcome: charge})
		program.Post(&call.End{Outcome: end})
		return answer.Warning
	}

	for i := range each {
		consume(fmt.Sprint("other/0/", i), "1", call.Completed, call.Completed)
	}
	for i := range each {
		consume(fmt.Sprint("t/0/", i), "1", call.Failed, call.Permanent)
	}
	for i := range each {
		id := fmt.Sprint("t/0/", i)
		warning := consume(id, "2", call.Completed, call.Completed)
		wantPart(t, warning, record.Key("orders", id, "1", "charge", ""))
	}

	done := m.List(t.Context(), admin.MessageQuery{State: admin.MessageDone, Limit: 2 * each}).Messages
	if len(done) != 2*each {
		t.Errorf("the cache has %d done ids, want all %d", len(done), 2*each)
	}
	wantOrder(t, m.advice(), "in-doubt: ", fmt.Sprint("1 of ", each, " such"))
}
