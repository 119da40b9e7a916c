package otel

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// Name is the name that selects this plugin in a call of profiler.Open.
const Name = "otel"

// scope is the instrumentation scope of the OpenTelemetry spans.
const scope = "github.com/interlok-ha/interlok-ha/profiler/otel"

func init() {
	// Register fails only if the program has already registered a plugin named "otel". That plugin then takes
	// precedence, so the error is ignored.
	_ = profiler.Register(Name, func(profiler.PluginConfig) (profiler.Plugin, error) { return New(Config{}) })
}

// Config has the settings of a plugin. The zero value works.
type Config struct {
	Provider trace.TracerProvider // creates the spans; nil: the global tracer provider
	Messages int                  // how many messages may have open spans; 0: 100000
}

// Plugin creates OpenTelemetry spans from the events of a profiler. Only one goroutine at a time may
// call its methods. While the profiler's Run runs, that is the profiler's goroutine.
type Plugin struct {
	tracer trace.Tracer
	// messages contains the messages with open spans. It is read only with Peek, so it evicts the one that began first.
	messages *simplelru.LRU[attempt, *message]
}

var _ profiler.Plugin = (*Plugin)(nil)

// New creates a plugin. It returns an error if Config.Messages is negative.
func New(cfg Config) (*Plugin, error) {
	if cfg.Messages < 0 {
		return nil, fmt.Errorf("otel: Config.Messages is %d, but must not be negative", cfg.Messages)
	}

	tracer := cmp.Or(cfg.Provider, otel.GetTracerProvider()).Tracer(scope)
	evicted := func(_ attempt, m *message) { m.endLost(time.Now()) }
	// Only a size that is not positive is an error.
	messages, _ := simplelru.NewLRU(cmp.Or(cfg.Messages, 100_000), evicted)
	return &Plugin{tracer: tracer, messages: messages}, nil
}

// Observe creates and ends spans for the events of a batch.
func (p *Plugin) Observe(batch []profiler.Event) {
	for i := range batch {
		p.observe(&batch[i])
	}
}

// observe starts or ends the span of one step. When the workflow of a message ends, the spans that are still open end
// too.
func (p *Plugin) observe(ev *profiler.Event) {
	key := attempt{ev.ID, ev.Flight}
	m, _ := p.messages.Peek(key)

	// Create and end the span at once if the step belongs to no message, or if no start event was seen for
	// its message. The profiler may drop start events, and omits those of short steps.
	if ev.Order == 0 || (m == nil && ev.Phase != profiler.Started) {
		if ev.Phase != profiler.Started {
			end(p.start(nil, ev), ev)
		}
		return
	}

	if ev.Phase == profiler.Started {
		if m == nil {
			m = &message{spans: map[uint32]trace.Span{}}
			p.messages.Add(key, m)
		}
		if _, twice := m.spans[ev.Order]; !twice {
			m.spans[ev.Order] = p.start(m, ev)
		}
		return
	}

	span, started := m.spans[ev.Order]
	if !started {
		span = p.start(m, ev)
	}
	end(span, ev)
	delete(m.spans, ev.Order)

	if ev.Order == 1 || len(m.spans) == 0 {
		m.endLost(ev.Time())
		p.messages.Remove(key)
	}
}

// Close ends the spans that are still open. Call it when the profiler's Run has
// returned, and before the tracer provider is shut down.
func (p *Plugin) Close() { p.messages.Purge() }

// attempt identifies one attempt of a message. Those of different workflows may overlap.
type attempt struct {
	id     string
	flight uint32
}

// message contains the open OpenTelemetry spans of one message in flight.
type message struct {
	root  trace.SpanContext // root is the context of the message's first span.
	spans map[uint32]trace.Span
}

// endLost ends the spans that are still open. They never received their end event, so they get the attribute
// interlok.lost.
func (m *message) endLost(at time.Time) {
	for _, span := range m.spans {
		span.SetAttributes(attribute.Bool("interlok.lost", true))
		span.End(trace.WithTimestamp(at))
	}
	clear(m.spans)
}

// start creates the span of a step. ev is the step's start event, or its end event if no start event arrived.
func (p *Plugin) start(m *message, ev *profiler.Event) trace.Span {
	ctx := context.Background()
	if m != nil {
		parent := m.root
		if span := m.spans[ev.Parent]; span != nil {
			parent = span.SpanContext()
		}
		ctx = trace.ContextWithSpanContext(ctx, parent)
	}

	attrs := make([]attribute.KeyValue, 0, 4)
	attrs = append(attrs,
		attribute.String("messaging.message.id", ev.ID),
		attribute.String("interlok.step.kind", ev.Step.Kind().String()))
	if i := ev.Step.Instance(); i != "" {
		attrs = append(attrs, attribute.String("interlok.step.instance", i))
	}
	if ev.Attempt > 1 {
		attrs = append(attrs, attribute.Int("interlok.step.attempt", int(ev.Attempt)))
	}

	_, span := p.tracer.Start(ctx, ev.Step.Name(),
		trace.WithTimestamp(ev.Time().Add(-ev.Took)),
		trace.WithSpanKind(cmp.Or(kinds[ev.Step.Kind()], trace.SpanKindInternal)),
		trace.WithAttributes(attrs...))

	if m != nil && !m.root.IsValid() {
		m.root = span.SpanContext()
	}
	return span
}

// kinds maps kinds of steps to OpenTelemetry span kinds. All other steps get SpanKindInternal.
var kinds = map[profiler.Kind]trace.SpanKind{
	profiler.Consumer: trace.SpanKindConsumer,
	profiler.Producer: trace.SpanKindProducer,
}

// end ends a span with the time and the error of the event ev.
func end(span trace.Span, ev *profiler.Event) {
	if ev.Phase != profiler.Completed {
		text := ev.Phase.String()
		if ev.Detail != nil && ev.Detail.Err != "" {
			text = ev.Detail.Err
		}
		span.SetStatus(codes.Error, text)
	}

	span.End(trace.WithTimestamp(ev.Time()))
}
