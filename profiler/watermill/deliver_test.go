package watermill

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

var (
	errDown     = errors.New("down")
	errRejected = profiler.Permanent(errors.New("rejected"))
)

// shop is a router in virtual time, and also its publisher. It counts deliveries ("got"), effects and publishes.
type shop struct {
	// chain names the middleware, the outermost first.
	chain string
	// fails has the errors of the first calls of an effect, or of the first publishes to a topic.
	fails faults
	// handler is called after the effect charge. The default runs the effect ship, and returns an invoice.
	handler func(*shop, *message.Message) ([]*message.Message, error)
	id      func(*message.Message) string
	// publisher replaces the shop as Options.Publisher.
	publisher message.Publisher

	source   *gochannel.GoChannel
	takeover func() *profiler.Profiler

	// mu guards counts and published.
	mu        sync.Mutex
	counts    map[string]int
	published []*message.Message
}

type faults map[string][]error

// count counts a call, and returns its error.
func (s *shop) count(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[name]++
	if n := s.counts[name]; n <= len(s.fails[name]) {
		return s.fails[name][n-1]
	}
	return nil
}

func (s *shop) Close() error { return nil }

func (s *shop) Publish(topic string, messages ...*message.Message) error {
	s.mu.Lock()
	s.published = append(s.published, messages...)
	s.mu.Unlock()
	return errors.Join(s.count(topic), messages[0].Context().Err())
}

func (s *shop) effect(m *message.Message, name string) error {
	_, err := profiler.Effect(m.Context(), name, "", func(ctx context.Context, _ string) (any, error) {
		err := s.count(name)
		if errors.Is(err, context.DeadlineExceeded) {
			<-ctx.Done()
		}
		return nil, err
	})
	return err
}

func (s *shop) handle(m *message.Message) ([]*message.Message, error) {
	if err := s.effect(m, "charge"); err != nil {
		return nil, err
	}
	if s.handler != nil {
		return s.handler(s, m)
	}
	if err := s.effect(m, "ship"); err != nil {
		return nil, err
	}
	return message.Messages{message.NewMessageWithContext(m.Context(), wm.NewUUID(), m.Payload)}, nil
}

// open starts the router with the named handlers.
func (s *shop) open(t *testing.T, handlers ...string) {
	p, takeover := profilertest.New(t)
	s.takeover = takeover
	s.counts = map[string]int{}
	s.source = gochannel.NewGoChannel(gochannel.Config{}, nil)

	const pause = 30 * time.Millisecond
	poisonQueue, _ := middleware.PoisonQueue(s, "queue") // Only an empty topic is an error.
	options := Options{Publisher: cmp.Or[message.Publisher](s.publisher, s), PoisonTopic: "poison", ID: s.id}
	known := map[string]message.HandlerMiddleware{
		"Deliver":     Deliver(p.Workflow("orders", profiler.Attempts(4)), options),
		"PoisonQueue": poisonQueue,
		"Retry":       middleware.Retry{MaxRetries: 2, ResetContextOnRetry: true}.Middleware,
		"PlainRetry":  middleware.Retry{MaxRetries: 3}.Middleware,
		"SlowRetry":   middleware.Retry{MaxRetries: 9, InitialInterval: pause, MaxInterval: pause}.Middleware,
		"Timeout":     middleware.Timeout(100 * time.Millisecond),
		"Duplicator":  middleware.Duplicator,
		"InstantAck":  middleware.InstantAck,
	}

	router := message.NewDefaultRouter(wm.NopLogger{})
	router.AddMiddleware(func(next message.HandlerFunc) message.HandlerFunc {
		return func(m *message.Message) ([]*message.Message, error) {
			_ = s.count("got")
			return next(m)
		}
	})
	for name := range strings.FieldsSeq(s.chain) {
		router.AddMiddleware(known[name])
	}
	for _, name := range handlers {
		router.AddHandler(name, "orders", s.source, "out", s, s.handle)
	}

	t.Cleanup(runInVirtualTime(router))
}

// send publishes an order, and checks the counts half a minute later.
func (s *shop) send(t *testing.T, uuid, want string) {
	t.Helper()
	m := message.NewMessage(uuid, []byte("kettle"))
	middleware.SetCorrelationID("c-1", m)
	if err := s.source.Publish("orders", m); err != nil {
		t.Fatal(err)
	}

	time.Sleep(29500 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := fmt.Sprint(s.counts); got != "map["+want+"]" {
		t.Errorf("counts = %s, want %s", got, want)
	}
}

func rejectItself(*shop, *message.Message) ([]*message.Message, error) { return nil, errRejected }

func chargeAgain(s *shop, m *message.Message) ([]*message.Message, error) {
	return nil, s.effect(m, "charge")
}

func chargeAgainAndShip(s *shop, m *message.Message) ([]*message.Message, error) {
	return nil, errors.Join(s.effect(m, "charge"), s.effect(m, "ship"))
}

func refund(s *shop, m *message.Message) ([]*message.Message, error) {
	undo := func(context.Context, string) error { return s.count("refund") }
	return nil, errors.Join(errRejected, profiler.Undo(m.Context(), "refund", "", undo))
}

func shipEach(s *shop, m *message.Message) ([]*message.Message, error) {
	items := func(yield func(int, error) bool) { _ = yield(1, nil) && yield(2, nil) }
	ship := func(context.Context, string, int) error { return s.count("ship") }
	return nil, profiler.Each(m.Context(), "ship", items, 1, ship)
}

func nackOnError(s *shop, m *message.Message) ([]*message.Message, error) {
	if s.effect(m, "ship") != nil {
		m.Nack()
	}
	return nil, nil
}

// outputOnce returns a handler that has output only in its first try.
func outputOnce(size int) func(*shop, *message.Message) ([]*message.Message, error) {
	return func(s *shop, _ *message.Message) ([]*message.Message, error) {
		if len(s.published) > 0 {
			return nil, nil
		}
		return message.Messages{message.NewMessage("i-1", make([]byte, size))}, nil
	}
}

func TestPermanentErrorEndsAMessageOnEitherSideOfRetry(t *testing.T) {
	for _, chain := range []string{"PoisonQueue Retry Timeout Deliver", "PoisonQueue Deliver Retry Timeout"} {
		for name, c := range map[string]struct {
			shop *shop
			want string
		}{
			"of an effect":    {&shop{fails: faults{"ship": {errRejected}}}, " ship:1"},
			"after a failure": {&shop{fails: faults{"ship": {errDown, errRejected}}}, " ship:2"},
			"of the handler":  {&shop{handler: rejectItself}, ""},
			"with an undo":    {&shop{handler: refund}, " refund:1"},
			"of a part":       {&shop{handler: shipEach, fails: faults{"ship": {errRejected}}}, " ship:2"},
		} {
			t.Run(chain+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c.shop.chain = chain
					c.shop.open(t, "bill")
					c.shop.send(t, "o-17", "charge:1 got:1 poison:1"+c.want)
				})
			})
		}
	}
}

func TestTimeoutOfAnInnerRetryHasARemedy(t *testing.T) {
	hang := func(_ *shop, m *message.Message) ([]*message.Message, error) {
		<-m.Context().Done()
		return nil, m.Context().Err()
	}

	for s, wantsRemedy := range map[*shop]bool{
		{chain: "Timeout Deliver SlowRetry", handler: rejectItself}: true,
		{chain: "Deliver Timeout SlowRetry", handler: rejectItself}: true,
		{chain: "Timeout Deliver", handler: hang}:                   false,
	} {
		t.Run(s.chain, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s.open(t, "bill")
				s.send(t, "o-17", "charge:1 got:4 poison:1")

				reason := s.published[0].Metadata.Get(poisonReason)
				if strings.Contains(reason, "add Retry before Deliver") != wantsRemedy {
					t.Errorf("reason = %q, want a remedy: %t", reason, wantsRemedy)
				}
			})
		})
	}
}

func TestDeliverAmongOtherMiddleware(t *testing.T) {
	shipFails := faults{"ship": {errDown}}
	publishFails := faults{"out": {errDown}}

	// want has the counts after each time that the order is sent, separated by commas.
	for name, c := range map[string]struct {
		shop *shop
		want string
	}{
		"duplicates": {
			&shop{chain: "Duplicator Deliver"},
			"charge:1 got:1 out:1 ship:1, charge:1 got:2 out:1 ship:1",
		},
		"timeout and outer retry": {
			&shop{chain: "PoisonQueue Retry Timeout Deliver", fails: faults{"ship": {context.DeadlineExceeded}}},
			"charge:1 got:1 out:1 ship:2",
		},
		"one timeout is one attempt": {
			&shop{chain: "PlainRetry Timeout Deliver", fails: faults{"ship": {context.DeadlineExceeded}}},
			"charge:1 got:2 out:1 ship:2",
		},
		"inner retry": {
			&shop{chain: "PoisonQueue Deliver Retry", fails: shipFails},
			"charge:1 got:2 out:1 ship:2",
		},
		"one id for two effects never succeeds": {
			&shop{chain: "Deliver", handler: chargeAgain},
			"charge:1 got:4 poison:1",
		},
		"one id for two effects begins nothing more": {
			&shop{chain: "Deliver", handler: chargeAgainAndShip},
			"charge:1 got:4 poison:1",
		},
		"requeue from an outer queue": {
			&shop{chain: "PoisonQueue Deliver", fails: shipFails},
			"charge:1 got:1 queue:1 ship:1, charge:1 got:2 out:1 queue:1 ship:2",
		},
		"requeue from an inner queue": {
			&shop{chain: "Deliver PoisonQueue", fails: shipFails},
			"charge:1 got:1 queue:1 ship:1, charge:1 got:2 out:1 queue:1 ship:2",
		},
		"inner queue is down": {
			&shop{chain: "Deliver PoisonQueue", fails: faults{"ship": {errDown}, "queue": {errDown}}},
			"charge:1 got:2 out:1 queue:1 ship:2",
		},
		"inner queue is down, and a retry succeeds": {
			&shop{chain: "Deliver Retry PoisonQueue", fails: faults{"ship": {errDown}, "queue": {errDown}}},
			"charge:1 got:1 poison:1 queue:1 ship:2, charge:1 got:2 out:1 poison:1 queue:1 ship:2",
		},
		"poison topic is down": {
			&shop{chain: "Deliver", handler: rejectItself, fails: faults{"poison": {errDown}}},
			"charge:1 got:2 poison:2",
		},
		"owed undo": {
			&shop{chain: "PoisonQueue Deliver", handler: refund, fails: faults{"refund": {errDown}}},
			"charge:1 got:2 poison:1 refund:2",
		},
		"early ack": {
			&shop{chain: "Deliver InstantAck", fails: shipFails},
			"charge:1 got:2 out:1 ship:2",
		},
		"own nack": {
			&shop{chain: "Deliver", handler: nackOnError, fails: shipFails},
			"charge:1 got:2 ship:2",
		},
		"output only once": {
			&shop{chain: "Deliver", handler: outputOnce(32_000), fails: publishFails},
			"charge:1 got:2 out:2",
		},
		"large output": {
			&shop{chain: "Deliver", handler: outputOnce(1 << 20)},
			"charge:1 got:1 out:1",
		},
		"large output only once": {
			&shop{chain: "Deliver", handler: outputOnce(1 << 20), fails: publishFails},
			"charge:1 got:2 out:1 poison:1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.shop.open(t, "bill")
				for want := range strings.SplitSeq(c.want, ", ") {
					c.shop.send(t, "o-17", want)
				}
			})
		})
	}
}

func TestRepeatedPublishHasTheSameMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{chain: "PoisonQueue Timeout Deliver", fails: faults{"out": {errDown}}}
		s.open(t, "bill")
		s.send(t, "o-17", "charge:1 got:2 out:2 ship:1")

		first, again := s.published[0], s.published[1]
		profilertest.Equal(t, []string{again.UUID, string(again.Payload), middleware.MessageCorrelationID(again)},
			first.UUID, "kettle", "c-1")
	})
}

func TestOutputIsPublishedIfLargeResultsLeaveNoRoomToStoreIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{chain: "Deliver", handler: func(_ *shop, m *message.Message) ([]*message.Message, error) {
			text, err := profiler.Effect(m.Context(), "render", "", func(context.Context, string) (string, error) {
				return strings.Repeat("x", 30_000), nil
			})
			return message.Messages{message.NewMessage("i-1", []byte(text))}, err
		}}
		s.open(t, "bill")
		s.send(t, "o-17", "charge:1 got:1 out:1")
	})
}

func TestDeposedMasterNeitherAcksNorSpins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{chain: "PoisonQueue Retry Timeout Deliver"}
		s.handler = func(s *shop, _ *message.Message) ([]*message.Message, error) {
			s.takeover()
			return nil, nil
		}
		s.open(t, "bill")
		s.send(t, "o-17", "charge:1 got:30")
	})
}

func TestMessageWithoutAnIDIsPoisoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{chain: "Deliver"}
		s.open(t, "bill")
		s.send(t, "", "got:1 poison:1")

		m := s.published[0]
		profilertest.Equal(t, []string{
			string(m.Payload),
			m.Metadata[middleware.PoisonedTopicKey],
			m.Metadata[middleware.PoisonedHandlerKey],
			m.Metadata[middleware.PoisonedSubscriberKey],
			m.Metadata[middleware.ReasonForPoisonedKey],
		}, "kettle", "orders", "bill", "gochannel.GoChannel", errNoID.Error())
	})
}

func TestOwnIDCountsOnceForEachHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shop{chain: "Deliver", id: func(m *message.Message) string { return string(m.Payload) }}
		s.open(t, "bill", "audit")
		s.send(t, "1", "charge:2 got:2 out:2 ship:2")
		s.send(t, "2", "charge:2 got:4 out:2 ship:2")
	})
}

func TestOutputForAnotherPublisherGetsOneWarning(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for want := range 2 {
		var logged strings.Builder
		log.SetOutput(&logged)
		synctest.Test(t, func(t *testing.T) {
			s := &shop{chain: "Deliver", fails: faults{"ship": {errDown}}}
			if want == 1 {
				s.publisher = struct{ *shop }{s}
			}
			s.open(t, "bill")
			s.send(t, "o-17", "charge:1 got:2 out:1 ship:2")
		})

		if got := strings.Count(logged.String(), "the handler's own publisher"); got != want {
			t.Errorf("warnings = %d, want %d", got, want)
		}
	}
}

func TestStoredOutputNeverChanges(t *testing.T) {
	m := message.NewMessage("i-1", []byte("kettle"))
	m.Metadata.Set("key", "\xff")
	const stored = `{"count":1,"messages":[{"uuid":"aS0x","metadata":[["a2V5","/w=="]],"payload":"a2V0dGxl"}]}`
	if got, err := json.Marshal(outputOf(message.Messages{m}, maxOutput)); string(got) != stored {
		t.Errorf("stored output = %s, %v, want %s", got, err, stored)
	}

	var o output
	if err := json.Unmarshal([]byte(stored), &o); err != nil || !o.messagesOr(nil)[0].Equals(m) {
		t.Errorf("restored output = %+v, %v, want %+v", o, err, m)
	}
}

func TestDeliverChecksItsArguments(t *testing.T) {
	p, _ := profilertest.New(t)
	for want, start := range map[string]func(){
		"Publisher is required":   func() { Deliver(p.Workflow("orders"), Options{PoisonTopic: "poison"}) },
		"PoisonTopic is required": func() { Deliver(p.Workflow("orders"), Options{Publisher: new(shop)}) },
		"needs a workflow":        func() { Deliver(nil, Options{Publisher: new(shop), PoisonTopic: "poison"}) },
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("panic = %s, want %q", got, want)
				}
			}()
			start()
		})
	}
}
