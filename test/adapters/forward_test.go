package adapters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/plugin/kotel"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/franz"
)

// This file tests handlers that produce the Kafka record which they have consumed. It lies here so that the module
// franz does not depend on OpenTelemetry.

// relay is a service that consumes a few orders. The broker rejects each record for the topic "closed".
type relay struct {
	*testing.T
	ledger   *ledger.Ledger
	profiler *profiler.Profiler
	broker   *kfake.Cluster
	// tracing has the hooks of kotel, which give each consumed record a context. It may be empty.
	tracing []kgo.Hook
	// out has our hook, and sends nothing unless it is flushed.
	out *kgo.Client
}

const relayedOrders = 3

func (r *relay) Ledger() *ledger.Ledger { return r.ledger }
func (*relay) Observe([]profiler.Event) {}

// withAndWithoutKotel runs a test with both kinds of consumed records.
func withAndWithoutKotel(t *testing.T, test func(*relay)) {
	t.Run("plain", func(t *testing.T) { test(newRelay(t, nil)) })
	t.Run("kotel", func(t *testing.T) { test(newRelay(t, kotelHooks())) })
}

func kotelHooks() []kgo.Hook { return kotel.NewKotel(kotel.WithTracer(kotel.NewTracer())).Hooks() }

func newRelay(t *testing.T, tracing []kgo.Hook) *relay {
	r := &relay{T: t, tracing: tracing, ledger: ledger.New(new(memory.Cluster).Promote(false))}
	t.Cleanup(r.ledger.End)

	var err error
	r.profiler, err = profiler.New(profiler.Config{Plugins: []profiler.Plugin{r}})
	r.check(err)
	r.broker, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "invoices", "audit", "closed"))
	r.check(err)
	t.Cleanup(r.broker.Close)
	r.closeTopic()

	r.out = r.hookedClient(kgo.ManualFlushing())
	in := r.client()
	for i := range relayedOrders {
		r.check(in.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i)}).FirstErr())
	}
	return r
}

func (r *relay) closeTopic() {
	r.broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "closed", Err: kerr.InvalidRecord, Count: -1})
}

func (r *relay) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *relay) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.broker.ListenAddrs()...))...)
	r.check(err)
	r.Cleanup(cl.Close)
	return cl
}

func (r *relay) hookedClient(opts ...kgo.Opt) *kgo.Client {
	hook, err := franz.NewHook(r.profiler.Producer("publish"))
	r.check(err)
	return r.client(append(opts, kgo.WithHooks(hook), kgo.WithHooks(r.tracing...))...)
}

// consume passes each order to fn, and fails the test if fn returns an error or an order is delivered twice.
func (r *relay) consume(fn func(context.Context, *kgo.Record) error) {
	r.Helper()
	ctx, stop := context.WithTimeout(r.Context(), 20*time.Second)
	defer stop()

	var offsets []int64
	handle := func(ctx context.Context, order *kgo.Record) error {
		if offsets = append(offsets, order.Offset); len(offsets) == relayedOrders {
			stop()
		}
		if err := fn(ctx, order); err != nil {
			r.Errorf("the handler has failed: %v", err)
		}
		return nil
	}

	partitions := map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().AtStart()}}
	r.check(franz.Consume(ctx, r.profiler.Workflow("orders"), franz.Options{}, handle,
		kgo.SeedBrokers(r.broker.ListenAddrs()...), kgo.ConsumePartitions(partitions), kgo.WithHooks(r.tracing...)))
	if want := []int64{0, 1, 2}; !slices.Equal(offsets, want) {
		r.Errorf("the handler got the offsets %v, want %v", offsets, want)
	}
}

func (r *relay) wantRecords(topic string, want int64) {
	r.Helper()
	ends, err := kadm.NewClient(r.client()).ListEndOffsets(r.Context(), topic)
	r.check(err)
	if end, _ := ends.Lookup(topic, 0); end.Offset != want {
		r.Errorf("the topic %s has %d records, want %d", topic, end.Offset, want)
	}
}

// wantRejection checks that an effect has failed with its record, and can be tried again.
func (r *relay) wantRejection(err error) {
	r.Helper()
	if !strings.Contains(fmt.Sprint(err), kerr.InvalidRecord.Message) || profiler.IsPermanent(err) {
		r.Errorf("the effect gives %v, want the broker's rejection as an ordinary error", err)
	}
}

// produce passes a record to r.out, and does not wait for it.
func (r *relay) produce(ctx context.Context, record *kgo.Record, topic string) {
	record.Topic = topic
	r.out.Produce(ctx, record, nil)
}

func asEffect(ctx context.Context, name string, fn func(context.Context)) error {
	_, err := profiler.Effect(ctx, name, "", func(ctx context.Context, _ string) (bool, error) {
		fn(ctx)
		return true, nil
	})
	return err
}

func TestEffectsWaitForTheForwardedRecord(t *testing.T) {
	for name, forward := range map[string]func(r *relay, handler, effect context.Context, o *kgo.Record, to string){
		"itself": func(r *relay, _, effect context.Context, order *kgo.Record, to string) {
			r.produce(effect, order, to)
		},
		"a copy": func(r *relay, _, effect context.Context, order *kgo.Record, to string) {
			r.produce(effect, new(*order), to)
		},
		"with the handler's context": func(r *relay, handler, _ context.Context, order *kgo.Record, to string) {
			r.produce(handler, order, to)
		},
		"with a foreign context": func(r *relay, _, _ context.Context, order *kgo.Record, to string) {
			r.produce(context.Background(), order, to)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutKotel(t, func(r *relay) {
				r.consume(func(ctx context.Context, order *kgo.Record) error {
					send := func(name, topic string) error {
						return asEffect(ctx, name, func(effect context.Context) {
							forward(r, ctx, effect, order, topic)
						})
					}
					r.wantRejection(send("invoice", "closed"))
					if r.Failed() { // The client may still own the record, so it must not be produced again.
						return nil
					}
					return errors.Join(send("invoice", "invoices"), send("audit", "audit"))
				})
				r.wantRecords("invoices", relayedOrders)
				r.wantRecords("audit", relayedOrders)
			})
		})
	}
}

func TestForwardedRecordOutlivesTheContextOfAnEarlierEffect(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		r.consume(func(ctx context.Context, order *kgo.Record) error {
			checked := asEffect(ctx, "check", func(ctx context.Context) {
				limited, cancel := context.WithCancel(ctx)
				defer cancel()
				order.Context = limited
			})
			sent := asEffect(ctx, "invoice", func(ctx context.Context) { r.produce(ctx, order, "invoices") })
			return errors.Join(checked, sent)
		})
		r.wantRecords("invoices", relayedOrders)
	})
}

func TestTimeoutInTheContextOfAForwardedRecordHolds(t *testing.T) {
	r := newRelay(t, nil)
	out := r.hookedClient(kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(3*time.Second))
	r.consume(func(ctx context.Context, order *kgo.Record) error {
		limited, cancel := context.WithCancel(ctx)
		outcome := make(chan error, 1)
		order.Topic, order.Context = "missing", limited
		out.Produce(ctx, order, func(_ *kgo.Record, err error) { outcome <- err })
		cancel()

		if err := <-outcome; !errors.Is(err, context.Canceled) {
			return fmt.Errorf("the record gives %w, want the end of its context", err)
		}
		return nil
	})
}

func TestHandlerWaitsForARecordThatItForwardsItself(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		r.consume(func(ctx context.Context, order *kgo.Record) error {
			r.produce(ctx, order, "invoices")

			// An effect that begins later does not wait, and so flushes nothing.
			err := asEffect(ctx, "charge", func(context.Context) {})
			if n := r.out.BufferedProduceRecords(); n == 0 {
				r.Error("the later effect has flushed the record, want it buffered")
			}
			return err
		})
		r.wantRecords("invoices", relayedOrders)
	})
}

func TestFallbackTopicGetsEachRecordOnce(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		out := r.hookedClient()
		r.consume(func(ctx context.Context, order *kgo.Record) error {
			return asEffect(ctx, "invoice", func(ctx context.Context) {
				order.Topic = "closed"
				if out.ProduceSync(ctx, order).FirstErr() != nil {
					order.Topic = "invoices"
					out.Produce(ctx, order, nil)
				}
			})
		})
		r.wantRecords("invoices", relayedOrders)
	})
}

func TestBackgroundProducerDelaysAndFailsNoEffect(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		r.consume(func(ctx context.Context, _ *kgo.Record) error {
			return asEffect(ctx, "charge", func(context.Context) {
				var background sync.WaitGroup
				background.Go(func() { r.produce(context.Background(), new(kgo.Record), "closed") })
				background.Wait()
			})
		})
		if n := r.out.BufferedProduceRecords(); n != relayedOrders {
			r.Errorf("%d records of the background are buffered, want %d", n, relayedOrders)
		}
	})
}

func TestRecordWithTheContextOfOneEffectFailsNoOther(t *testing.T) {
	r := newRelay(t, nil)
	r.consume(func(ctx context.Context, order *kgo.Record) error {
		charging, produced, charged := make(chan struct{}), make(chan struct{}), make(chan error)
		go func() {
			charged <- asEffect(ctx, "charge", func(context.Context) {
				close(charging)
				<-produced
			})
		}()

		var err error
		<-charging
		r.wantRejection(asEffect(ctx, "invoice", func(ctx context.Context) {
			r.produce(ctx, order, "closed")
			close(produced)
			err = <-charged
		}))
		return errors.Join(err, asEffect(ctx, "invoice", func(context.Context) {}))
	})
}

func TestRecordThatIsKeptBeyondItsHandlerIsStillSent(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		var kept []*kgo.Record
		r.consume(func(_ context.Context, order *kgo.Record) error {
			kept = append(kept, order)
			return nil
		})

		for _, order := range kept {
			r.produce(r.Context(), order, "invoices")
		}
		r.check(r.out.Flush(r.Context()))
		r.wantRecords("invoices", relayedOrders)
	})
}

func TestEffectWaitsForCopiesFromEarlierMessages(t *testing.T) {
	r := newRelay(t, nil)
	var batch []*kgo.Record
	r.consume(func(ctx context.Context, order *kgo.Record) error {
		if order.Offset < relayedOrders-1 {
			batch = append(batch, new(*order))
			return nil
		}
		return asEffect(ctx, "invoice", func(ctx context.Context) {
			for _, kept := range batch {
				r.produce(ctx, kept, "invoices")
			}
		})
	})
	r.wantRecords("invoices", relayedOrders-1)
}

func TestRunningEffectForwardsDuringAPlannedStop(t *testing.T) {
	withAndWithoutKotel(t, func(r *relay) {
		r.consume(func(ctx context.Context, order *kgo.Record) error {
			return asEffect(ctx, "invoice", func(ctx context.Context) {
				if order.Offset == relayedOrders-1 {
					r.ledger.Drain(time.Minute)
				}
				r.produce(ctx, order, "invoices")
			})
		})
		r.wantRecords("invoices", relayedOrders)
	})
}

func TestSpanOfKotelEndsInEitherOrderOfTheHooks(t *testing.T) {
	r := newRelay(t, nil)
	ours, err := franz.NewHook(r.profiler.Producer("publish"))
	r.check(err)

	spans := tracetest.NewSpanRecorder()
	tracer := kotel.NewTracer(kotel.TracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))))
	for i, hooks := range [][]kgo.Hook{{ours, tracer}, {tracer, ours}} {
		cl, invoice := r.client(kgo.WithHooks(hooks...)), &kgo.Record{Topic: "invoices"}
		r.check(r.profiler.Workflow("orders").Deliver(t.Context(), fmt.Sprint(i), func(ctx context.Context) error {
			return asEffect(ctx, "invoice", func(ctx context.Context) {
				invoice.Context = ctx
				r.check(cl.ProduceSync(ctx, invoice).FirstErr())
				if invoice.Context.Done() != ctx.Done() {
					t.Errorf("order %d: the record's context does not end with the one that it had", i)
				}
			})
		}))

		if got := len(spans.Ended()); got != i+1 {
			t.Errorf("after the order %d of the hooks, %d spans have ended, want %d", i, got, i+1)
		}
	}
}

func TestErrorOfARejectedCopyNamesItsTopicAndTheRemedy(t *testing.T) {
	r := newRelay(t, kotelHooks())
	r.consume(func(ctx context.Context, order *kgo.Record) error {
		err := asEffect(ctx, "charge", func(context.Context) { r.produce(context.Background(), new(*order), "closed") })
		for _, want := range []string{`the topic "closed"`, "an optional copy needs a Context of its own"} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("the effect gives %v, want an error with %q", err, want)
			}
		}

		return asEffect(ctx, "charge", func(context.Context) {
			optional := *order
			optional.Context = context.Background()
			r.produce(context.Background(), &optional, "closed")
		})
	})
}

// A lookup that visited the earlier contexts twice would double its time with each produce, and never end.
func TestRecordCanBeProducedAgainAndAgainBesideKotel(t *testing.T) {
	r := newRelay(t, nil)
	ours, err := franz.NewHook(r.profiler.Producer("publish"))
	r.check(err)

	cl := r.client(kgo.WithHooks(ours, kotel.NewTracer()))
	beat := &kgo.Record{Topic: "invoices", Context: t.Context()} // A consumed record has a context too.
	for range 64 {
		r.check(cl.ProduceSync(t.Context(), beat).FirstErr())
	}
}
