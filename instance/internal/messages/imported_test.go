package messages

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// failOnlyAttempt delivers an order that may be tried once, and returns what is stored after its failure.
func (m *master) failOnlyAttempt(id string) kinds.Entry {
	charge := func(ctx context.Context) error { return m.effect(ctx, "charge", io.EOF) }
	_ = m.profiler.Workflow("orders", profiler.Attempts(1)).Deliver(m.t.Context(), id, charge)
	m.must(m.commitChange(m.t.Context()))

	stored, _ := m.get(id)
	return stored
}

func TestImportedMessagesCountTowardsTheLimitOfGivenUpOnes(t *testing.T) {
	old, m := newMaster(t), newMaster(t)
	m.FindLooseEnds(t.Context())
	for i := range ledger.MaxGivenUp {
		exported := old.failOnlyAttempt(fmt.Sprint(i)).Cached
		m.must(m.entries.PutInFlight(t.Context(), exported.Key, exported.Value))
	}

	stored := m.failOnlyAttempt("one more")
	if r := stored.Record(); r.Stage() != record.StageActive {
		t.Errorf("the message beyond the limit has the stage %v, want %v", r.Stage(), record.StageActive)
	}
}

func TestImportedMessageIsNotReportedTwiceWhileItRests(t *testing.T) {
	m := newMaster(t)
	exported := m.failOnlyAttempt("o-17").Cached
	m.must(m.cfg.Ledger.Cancel("o-17"))
	m.must(m.entries.PutInFlight(t.Context(), exported.Key, exported.Value))

	s := &Sweeper{Room: 100}
	for search := range 2 {
		s.classifyAll(m.API)
		if got := m.DoubtFindings().Advice; len(got) > 0 {
			t.Errorf("after search %d the advice is %v, want none beside that about the given-up message", search, got)
		}
	}
}
