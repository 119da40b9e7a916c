package watermill

import (
	"context"
	"log"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/components/requeuer"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// exchange is a router with PoisonQueue and Deliver in virtual time, whose handlers share one broker.
type exchange struct {
	*message.Router
	t      *testing.T
	broker *gochannel.GoChannel
	orders *profiler.Step
	logged strings.Builder
	// metadata is that of each order.
	metadata message.Metadata
}

func newExchange(t *testing.T, id func(*message.Message) string) *exchange {
	e := &exchange{Router: message.NewDefaultRouter(wm.NopLogger{}), t: t}
	e.broker = gochannel.NewGoChannel(gochannel.Config{}, nil)

	before := log.Writer()
	log.SetOutput(&e.logged)
	t.Cleanup(func() { log.SetOutput(before) })

	p, _ := profilertest.New(t)
	poisonQueue, _ := middleware.PoisonQueue(e.broker, "poison") // Only an empty topic is an error.
	options := Options{Publisher: e.broker, PoisonTopic: "poison", ID: id}
	e.orders = p.Workflow("orders")
	e.AddMiddleware(poisonQueue, Deliver(e.orders, options))
	return e
}

// handle adds a handler with one effect, whose first calls fail. It returns the number of the effect's calls.
func (e *exchange) handle(name, topic string, failures int64) *atomic.Int64 {
	var calls atomic.Int64
	e.AddConsumerHandler(name, topic, e.broker, func(m *message.Message) error {
		_, err := profiler.Effect(m.Context(), name, "", func(context.Context, string) (any, error) {
			if calls.Add(1) <= failures {
				return nil, errDown
			}
			return nil, nil
		})
		return err
	})
	return &calls
}

func (e *exchange) addRequeuer() {
	e.addRequeuerOf("poison", func(p requeuer.GeneratePublishTopicParams) (string, error) {
		return p.Message.Metadata.Get(middleware.PoisonedTopicKey), nil
	})
}

func (e *exchange) addRequeuerOf(topic string, target func(requeuer.GeneratePublishTopicParams) (string, error)) {
	_, err := requeuer.NewRequeuer(requeuer.Config{
		Router:               e.Router,
		Subscriber:           e.broker,
		SubscribeTopic:       topic,
		Publisher:            e.broker,
		GeneratePublishTopic: target,
		Delay:                time.Second,
	}, nil)
	if err != nil {
		e.t.Fatal(err)
	}
}

// run publishes one order for each payload, all with the UUID o-17, and returns when the router has closed.
func (e *exchange) run(payloads ...string) {
	stop := runInVirtualTime(e.Router)
	defer stop()

	for _, payload := range payloads {
		order := message.NewMessage("o-17", []byte(payload))
		maps.Copy(order.Metadata, e.metadata)
		if err := e.broker.Publish("orders", order); err != nil {
			e.t.Error(err)
		}
		time.Sleep(time.Minute)
	}
}

func (e *exchange) wantCalls(what string, got *atomic.Int64, want int64) {
	e.t.Helper()
	if got.Load() != want {
		e.t.Errorf("calls of %s = %d, want %d", what, got.Load(), want)
	}
}

func (e *exchange) wantLogged(text string, want int) {
	e.t.Helper()
	if got := strings.Count(e.logged.String(), text); got != want {
		e.t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, &e.logged)
	}
}

// Each requeued message also reaches the handler mail, for which it is an ordinary duplicate.
func TestRequeuerMovesEachPoisoningBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		ships := e.handle("ship", "orders", 3)
		mails := e.handle("mail", "orders", 0)
		e.addRequeuer()

		e.run("kettle")
		e.wantCalls("ship", ships, 4)
		e.wantCalls("mail", mails, 1)
		e.wantLogged("skipped", 0)
	})
}

// An order keeps its UUID on its way to a second topic. Both handlers poison it before the Requeuer has counted it.
func TestRequeuerMovesOneUUIDBackToTwoTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		e.AddHandler("forward", "orders", e.broker, "mails", e.broker, message.PassthroughHandler)
		ships := e.handle("ship", "orders", 1)
		mails := e.handle("mail", "mails", 1)
		e.addRequeuer()

		e.run("kettle")
		e.wantCalls("ship", ships, 2)
		e.wantCalls("mail", mails, 2)
	})
}

// The Requeuer finds no topic for an order. That must not block the orders behind it for ever.
func TestRequeuerGivesUpWhatItCannotMove(t *testing.T) {
	for name, c := range map[string]struct {
		moves     int64
		err       error
		wantTries int64
	}{
		"by Attempts":          {err: errDown, wantTries: 3},
		"for good":             {err: profiler.Permanent(errDown), wantTries: 1},
		"for good, after once": {moves: 1, err: profiler.Permanent(errDown), wantTries: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := &exchange{Router: message.NewDefaultRouter(wm.NopLogger{}), t: t}
				e.broker = gochannel.NewGoChannel(gochannel.Config{}, nil)
				e.metadata = message.Metadata{middleware.PoisonedTopicKey: "orders"}

				p, _ := profilertest.New(t)
				options := Options{Publisher: e.broker, PoisonTopic: "dead"}
				e.AddMiddleware(Deliver(p.Workflow("orders", profiler.Attempts(3)), options))
				dead := e.handle("bury", "dead", 0)

				var tries atomic.Int64
				e.addRequeuerOf("orders", func(requeuer.GeneratePublishTopicParams) (string, error) {
					if tries.Add(1) > c.moves {
						return "", c.err
					}
					return "orders", nil
				})

				e.run("kettle")
				e.wantCalls("the Requeuer", &tries, c.wantTries)
				e.wantCalls("the reader of dead messages", dead, 1)
			})
		})
	}
}

func TestOnlyAMessageThatHasFailedBypassesTheLedger(t *testing.T) {
	for name, c := range map[string]struct {
		metadata  message.Metadata
		wantCalls int64
	}{
		"ordinary": {wantCalls: 1},
		"poisoned": {metadata: message.Metadata{middleware.PoisonedTopicKey: "mails"}, wantCalls: 2},
		"requeued": {metadata: message.Metadata{requeuer.RetriesKey: "1"}, wantCalls: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newExchange(t, nil)
				e.metadata = c.metadata

				var calls atomic.Int64
				e.AddConsumerHandler("requeuer", "orders", e.broker, func(*message.Message) error {
					calls.Add(1)
					return nil
				})

				e.run("kettle", "kettle")
				e.wantCalls("the handler", &calls, c.wantCalls)
			})
		})
	}
}

func TestOwnHandlerWithTheRequeuersNameKeepsItsDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		inner, _ := middleware.PoisonQueue(e.broker, "poison") // It would take a duplicate whose effect is refused.
		e.AddMiddleware(inner)
		e.metadata = message.Metadata{middleware.PoisonedTopicKey: "mails"}
		calls := e.handle("requeuer", "orders", 0)
		poisoned := e.handle("refund", "poison", 0)

		e.run("kettle", "kettle")
		e.wantCalls("the effect", calls, 1)
		e.wantCalls("the poison topic's reader", poisoned, 0)
	})
}

// The order was done before the router's start, so the handler has not yet shown that it has effects.
func TestOwnHandlerWithTheRequeuersNameRepeatsNoEffectAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		e.metadata = message.Metadata{middleware.PoisonedTopicKey: "mails"}
		calls := e.handle("requeuer", "orders", 0)
		poisoned := e.handle("refund", "poison", 0)

		nothing := func(context.Context) error { return nil }
		if err := e.orders.Deliver(t.Context(), "requeuer/o-17", nothing); err != nil {
			t.Fatal(err)
		}

		e.run("kettle")
		e.wantCalls("the effect", calls, 0)
		e.wantCalls("the poison topic's reader", poisoned, 0)
	})
}

// If the handler's effect were refused, the inner PoisonQueue would overwrite the message's topic of origin.
func TestOwnHandlerWithTheRequeuersNameSeesTheMetadataAsItCame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExchange(t, nil)
		inner, _ := middleware.PoisonQueue(e.broker, "poison") // Only an empty topic is an error.
		e.AddMiddleware(inner)

		ships := e.handle("ship", "orders", 1)
		e.AddConsumerHandler("requeuer", "poison", e.broker, func(m *message.Message) error {
			_, err := profiler.Effect(m.Context(), "move back", "", func(context.Context, string) (any, error) {
				return nil, e.broker.Publish(m.Metadata.Get(middleware.PoisonedTopicKey), m.Copy())
			})
			return err
		})

		e.run("kettle")
		e.wantCalls("ship", ships, 2)
	})
}

func TestOtherReaderOfPoisonSkipsASecondPoisoningAloud(t *testing.T) {
	advisedID := func(m *message.Message) string {
		if message.HandlerNameFromCtx(m.Context()) != "refund" {
			return ""
		}
		return m.UUID + "/" + m.Metadata.Get(middleware.PoisonedHandlerKey) + "/" + m.Metadata.Get(requeuer.RetriesKey)
	}

	for name, c := range map[string]struct {
		id           func(*message.Message) string
		wantRefunds  int64
		wantWarnings int
	}{
		"by default":       {wantRefunds: 1, wantWarnings: 2},
		"as it is advised": {id: advisedID, wantRefunds: 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newExchange(t, c.id)
				e.handle("ship", "orders", 3)
				refunds := e.handle("refund", "poison", 0)
				e.addRequeuer()

				e.run("kettle")
				e.wantCalls("refund", refunds, c.wantRefunds)
				e.wantLogged("a poisoned message was skipped", c.wantWarnings)
			})
		})
	}
}

func TestSecondPayloadWithOneUUIDIsSkippedAloud(t *testing.T) {
	for name, c := range map[string]struct {
		id           func(*message.Message) string
		payloads     []string
		wantWarnings int
	}{
		"the same payload": {payloads: []string{"kettle", "kettle"}},
		"another payload":  {payloads: []string{"kettle", "lamp", "lamp"}, wantWarnings: 2},
		"with Options.ID":  {payloads: []string{"kettle", "lamp"}, id: ID},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newExchange(t, c.id)
				ships := e.handle("ship", "orders", 0)
				refunds := e.handle("refund", "poison", 0)

				e.run(c.payloads...)
				e.wantCalls("ship", ships, 1)
				e.wantCalls("refund", refunds, 0)
				e.wantLogged("its payload differs", c.wantWarnings)
				e.wantLogged("id=ship/o-17", c.wantWarnings)
			})
		})
	}
}
