package franz

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The client checks only the context of a batch's first record, so the refused record follows another one.
func TestHookKeepsARefusedRecordFromTheBroker(t *testing.T) {
	p, takeover := profilertest.New(t)
	hook, err := NewHook(p.Producer("publish"))
	if err != nil {
		t.Fatal(err)
	}
	cl := client(t, cluster(t), kgo.WithHooks(hook), kgo.ManualFlushing())

	ctx, span, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "o-17")
	defer span.End(nil)
	takeover()

	var outside, inside kgo.FirstErrPromise
	refused := &kgo.Record{Topic: "out"}
	cl.Produce(t.Context(), &kgo.Record{Topic: "out"}, outside.Promise())
	cl.Produce(ctx, refused, inside.Promise())
	if err := cl.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	if err := outside.Err(); err != nil {
		t.Errorf("error of the record outside the workflow = %v, want nil", err)
	}
	if inside.Err() == nil || refused.Topic != "out" {
		t.Errorf("refused record: error = %v, topic = %q; want an error and out", inside.Err(), refused.Topic)
	}
}

// hookedClient returns a client with the hook.
func hookedClient(t *testing.T, p *profiler.Profiler, c *kfake.Cluster, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	hook, err := NewHook(p.Producer("publish"))
	if err != nil {
		t.Fatal(err)
	}
	return client(t, c, append(opts, kgo.WithHooks(hook))...)
}

// inEffect returns a handler that calls fn in an effect.
func inEffect(fn func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := profiler.Effect(ctx, "invoice", "", func(ctx context.Context, _ string) (string, error) {
			return "sent", fn(ctx)
		})
		return err
	}
}

func TestDeliveryWaitsForItsOpenRecordsAndFailsWithThem(t *testing.T) {
	asItIs := func(fn func(context.Context) error) func(context.Context) error { return fn }
	rejection := profiler.Permanent(errors.New("the order is wrong"))

	for name, c := range map[string]struct {
		around func(func(context.Context) error) func(context.Context) error
		result error
	}{
		"an effect":                 {inEffect, nil},
		"a handler":                 {asItIs, nil},
		"an effect that rejects it": {inEffect, rejection},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := profilertest.New(t)
			broker := cluster(t)

			// Nothing is sent before the function has returned, and nobody but the hook flushes.
			cl := hookedClient(t, p, broker, kgo.ManualFlushing())
			var record *kgo.Record
			handler := c.around(func(ctx context.Context) error {
				record = &kgo.Record{Topic: "out", Offset: -1}
				cl.Produce(ctx, record, nil)
				return c.result
			})

			refuse(broker, kerr.InvalidRecord)
			err := p.Workflow("orders").Deliver(t.Context(), "o-17", handler)
			if !strings.Contains(fmt.Sprint(err), kerr.InvalidRecord.Message) || profiler.IsPermanent(err) {
				t.Fatalf("the first delivery gives %v, want the broker's refusal as an ordinary error", err)
			}

			err = p.Workflow("orders").Deliver(t.Context(), "o-17", handler)
			if fmt.Sprint(err) != fmt.Sprint(c.result) || record.Offset != 0 {
				t.Errorf("the second delivery gives %v and the offset %d, want %v and 0", err, record.Offset, c.result)
			}
		})
	}
}

func TestDeliveryDoesNotWaitForTheLingerOfItsRecords(t *testing.T) {
	p, _ := profilertest.New(t)
	cl := hookedClient(t, p, cluster(t), kgo.ProducerLinger(time.Minute))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	err := p.Workflow("orders").Deliver(ctx, "o-17", func(ctx context.Context) error {
		cl.Produce(context.WithoutCancel(ctx), &kgo.Record{Topic: "out"}, nil)
		return nil
	})
	if err != nil {
		t.Errorf("the delivery gives %v, want no error", err)
	}
}

func TestFailureThatAnEffectHasHandledDoesNotCount(t *testing.T) {
	p, _ := profilertest.New(t)
	cl := hookedClient(t, p, cluster(t))

	fallback := &kgo.Record{Topic: "out", Offset: -1}
	err := p.Workflow("orders").Deliver(t.Context(), "o-17", inEffect(func(ctx context.Context) error {
		if cl.ProduceSync(ctx, new(kgo.Record)).FirstErr() != nil {
			cl.Produce(ctx, fallback, nil)
		}
		return nil
	}))
	if err != nil || fallback.Offset != 0 {
		t.Errorf("the delivery gives %v and the offset %d, want no error and 0", err, fallback.Offset)
	}
}

func TestRetryMayProduceTheSameRecordAgain(t *testing.T) {
	p, _ := profilertest.New(t)
	broker := cluster(t)
	cl := client(t, broker)

	record := &kgo.Record{Topic: "out"}
	handler := inEffect(func(ctx context.Context) error { return Produce(ctx, p.Producer("publish"), cl, record) })

	refuse(broker, kerr.InvalidRecord)
	if err := p.Workflow("orders").Deliver(t.Context(), "o-17", handler); !errors.Is(err, kerr.InvalidRecord) {
		t.Fatalf("the first delivery gives %v, want the broker's refusal", err)
	}
	if err := p.Workflow("orders").Deliver(t.Context(), "o-17", handler); err != nil {
		t.Errorf("the second delivery gives %v, want no error", err)
	}
}
