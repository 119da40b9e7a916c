package profiler

import (
	"context"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// Label attaches a name and a value to the message in ctx, so that an operator finds it by something other than its id:
//
//	profiler.Label(ctx, "order", "42") // interlok-ha messages ls --label order=42
//
// A message keeps its first 8 labels, also across its attempts, and a further call with the same name replaces the
// value. The name and the value are UTF-8 of at most 100 bytes each, and the name is not empty and has no "=". Any
// other label is left out, with a warning for the first one.
//
// Label waits for nothing. It does nothing outside of [Step.Deliver] and the workflows of [Step.Do], [Step.Begin] and
// [Wrap].
func Label(ctx context.Context, name, value string) {
	around := scopeOf(ctx)
	if around == nil {
		return
	}

	m := around.message
	label := record.Label{Name: name, Value: value}
	if err := m.noteLabel(label); err != nil {
		if p := m.shard.profiler; !p.warnedOfLabel.Swap(true) {
			p.warn("profiler: " + err.Error() + "; it is left out, and further ones are not logged")
		}
		return
	}

	switch {
	case m.delivered != nil:
		a := m.delivered.runIn(ctx)
		a.caller.Post(&call.Label{Delivery: a.number, Label: label})
	case m.record != nil:
		m.record.post(&call.Label{Delivery: m.record.number, Label: label})
	}
}

// noteLabel returns why the ledger would leave a label out. The ledger cannot say so, because Label awaits no answer.
func (m *message) noteLabel(label record.Label) error {
	m.shard.mu.Lock()
	defer m.shard.mu.Unlock()

	if m.labelled == nil {
		m.labelled = new(record.Trace)
	}
	return m.labelled.SetLabel(label)
}
