package franz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// NewHook returns a hook for kgo.WithHooks that reports each produced record as the given step, usually a
// Producer. The step belongs to the message in the record's context, which by default is the context passed
// to Produce. If step is nil, the hook does nothing.
//
// When an effect, a handler of Deliver or a step of a durable workflow returns, it waits for the records of its context
// that are still open, and fails if one of those fails. Meanwhile the hook flushes its clients, so that neither
// kgo.ProducerLinger nor kgo.ManualFlushing keeps a record back. A record that has failed earlier does not count, so
// check its promise. Elsewhere, wait with ProduceSync or Flush before the workflow returns.
//
// The record that [Consume] has passed to a handler belongs to that message with any context, as does a copy that has
// the same non-nil Context. Unless its context names one effect, each running effect of the message waits for it. So
// give an optional copy a Context of its own.
//
// Inside a workflow, each record waits for the commit of its own start, so prefer [Produce] for several records. A hook
// cannot return an error. If the cluster refuses a record, the hook logs the reason, and the client fails that record
// as one without a topic.
//
// A hook cannot abort a record whose permission has expired, so NewHook returns an error if step was made with
// profiler.Fence.
func NewHook(step *profiler.Step) (kgo.Hook, error) {
	if step != nil && step.Fenced() {
		return nil, errors.New("franz: a hook cannot abort a record, so its step must not be made with " +
			"profiler.Fence: use Produce instead")
	}
	return &hook{step: step}, nil
}

// hook is the result of NewHook. It reports each record that a client produces as a run of step.
type hook struct {
	step *profiler.Step
	// clients has a key for each open *kgo.Client with this hook. A record does not name its client.
	clients sync.Map
}

// OnNewClient notes a client.
func (h *hook) OnNewClient(cl *kgo.Client) { h.clients.Store(cl, nil) }

// OnClientClosed forgets a client.
func (h *hook) OnClientClosed(cl *kgo.Client) { h.clients.Delete(cl) }

// flushClients makes the clients send their records at once. Otherwise each message would wait for a client's linger,
// or for a flush that the program calls only after that message.
func (h *hook) flushClients(ctx context.Context) {
	var flushes sync.WaitGroup
	for cl := range h.clients.Range {
		flushes.Go(func() { _ = cl.(*kgo.Client).Flush(ctx) }) // Each record has its own outcome.
	}
	flushes.Wait()
}

// handlers maps each *kgo.Record that a running handler of Consume has to the context of that handler.
var handlers sync.Map

type consumedKey struct{}

// markAsConsumed ties a record to its handler until unmark is called, because a hook does not see the context of
// Produce if the record has its own. A nil context stays nil, so that the client still takes that of Produce.
// Otherwise a record would fail the effects beside its own, and no later message could wait for a copy that was kept.
func markAsConsumed(handler context.Context, r *kgo.Record) (unmark func()) {
	if r.Context != nil {
		r.Context = context.WithValue(r.Context, consumedKey{}, r) // This leads from a copy to r.
	}
	handlers.Store(r, handler)
	return func() { handlers.Delete(r) }
}

// handlerOf returns the context of the running handler that has consumed r or its original, or nil.
func handlerOf(r *kgo.Record) context.Context {
	found, _ := handlers.Load(cmp.Or(r.Context.Value(consumedKey{}), any(r)))
	handler, _ := found.(context.Context)
	return handler
}

type pendingRecordKey struct{}

// pendingRecord is the hook's state for a Kafka record that is not delivered yet and has not failed.
type pendingRecord struct {
	record  *kgo.Record
	span    profiler.Span
	endSend func(error)

	// original is the record's context before the hook changed it, and own is the one that the hook has set.
	original, own context.Context

	// isCopy says that the record belongs to a message only because it has the context of the consumed record.
	isCopy bool

	// topic is the record's topic, which the hook clears while the client rejects a refused record.
	topic string

	// refusal is why the record must not be sent, or nil.
	refusal error
}

// OnProduceRecordBuffered reports the start of the step when the client accepts a record.
func (h *hook) OnProduceRecordBuffered(r *kgo.Record) {
	if h.step == nil {
		return
	}

	pending := &pendingRecord{record: r, original: r.Context, topic: r.Topic}
	handler := handlerOf(r)
	_, isConsumed := handlers.Load(r)
	pending.isCopy = handler != nil && !isConsumed
	pending.endSend = adapter.BeginSend(r.Context, handler, h.flushClients)

	ctx := adapter.WithoutProducerCheck(cmp.Or(handler, r.Context))
	ctx, pending.span, pending.refusal = h.step.Begin(ctx, "")
	if handler != nil {
		ctx = r.Context // It has the record's trace, and may have a timeout.
		if ctx.Err() != nil {
			ctx = context.WithoutCancel(ctx) // An earlier effect has left it in the record.
		}
	}
	pending.own = context.WithValue(ctx, pendingRecordKey{}, pending)
	r.Context = pending.own

	// The client looks only at the context of a batch's first record, but it rejects every record without a topic.
	if pending.refusal != nil {
		r.Topic = ""
		slog.Warn("franz: a record is refused", "step", h.step.Name(), "topic", pending.topic, "error", pending.refusal)
	}
}

// OnProduceRecordUnbuffered reports the end of the step when the record was delivered or has failed.
func (h *hook) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	if h.step == nil || r.Context == nil {
		return
	}

	pending, _ := r.Context.Value(pendingRecordKey{}).(*pendingRecord)
	if pending == nil || pending.record != r {
		return // The program has changed the record's context.
	}

	if r.Context == pending.own {
		r.Context = pending.original
	} else { // A later hook, such as that of kotel, has added a value, and has yet to read it.
		r.Context = withValues{Context: pending.original, values: context.WithoutCancel(r.Context)}
	}
	if pending.refusal != nil {
		r.Topic = pending.topic
	}
	pending.span.End(&err)
	pending.endSend(pending.explain(cmp.Or(pending.refusal, err)))
}

// explain adds the record's topic to its error. It returns nil for nil.
func (p *pendingRecord) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case p.isCopy:
		return fmt.Errorf("the record for the topic %q shares the Context of the consumed record, "+
			"and an optional copy needs a Context of its own: %w", p.record.Topic, err)
	default:
		return fmt.Errorf("the record for the topic %q: %w", p.record.Topic, err)
	}
}

// withValues is a context that ends with one context, and has the values of another.
type withValues struct {
	context.Context
	values context.Context
}

// Value does not fall back on the embedded context, from which the other one is derived. That would double the time of
// a lookup whenever a record is produced again.
func (c withValues) Value(key any) any { return c.values.Value(key) }
