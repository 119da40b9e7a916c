package watermill

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// shelf is a publisher that keeps copies of its messages. Like the SQL and HTTP publishers, it uses their contexts.
type shelf chan *message.Message

func (s shelf) Publish(_ string, messages ...*message.Message) error {
	for _, m := range messages {
		if err := m.Context().Err(); err != nil {
			return err
		}
		s <- m.Copy()
	}
	return nil
}

func (shelf) Close() error { return nil }

// A requeued message keeps the metadata of its poisoning, and may fail again with the same text.
func TestPoisonedMessageHasFailed(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	poisoned := make(shelf, 1)
	fenced, _ := Publisher(p.Producer("poison", profiler.Fence()))(poisoned)
	poison, err := middleware.PoisonQueue(fenced, "poison")
	if err != nil {
		t.Fatal(err)
	}
	deliveries := 0
	r := run(t, gochannel.Config{}, &gate{}, func(msg *message.Message) ([]*message.Message, error) {
		if deliveries++; deliveries < 3 {
			return nil, errFull
		}
		return forward(msg)
	}, nil, Middleware(p.Workflow("orders"), nil), poison, middleware.Timeout(time.Hour))
	r.send(t, "1")
	for range 2 {
		select {
		case m := <-poisoned:
			profilertest.Heard(t, p, &e)
			if err := r.in.Publish("in", m); err != nil {
				t.Fatal(err)
			}
		case <-time.After(10 * time.Second):
			t.Fatal("the message did not reach the poison queue")
		}
	}
	r.receive(t)
	sent, failed := "h/1 poison completed", "h/1 orders failed: poisoned: disk full"
	profilertest.Equal(t, profilertest.Heard(t, p, &e), sent, failed, sent, failed, "h/1 orders completed")
}

func TestTimeoutDoesNotCancelThePublish(t *testing.T) {
	handlers := map[string]message.HandlerFunc{
		"a new message":    forward,
		"the same message": message.PassthroughHandler,
		"the same context": func(msg *message.Message) ([]*message.Message, error) {
			return message.Messages{msg.CopyWithContext()}, nil
		},
	}
	for name, handler := range handlers {
		for _, order := range []string{"inside", "outside"} {
			t.Run(name+", Timeout "+order, func(t *testing.T) {
				var e profilertest.Ear
				p := profilertest.Listen(t, &e)
				mw := []message.HandlerMiddleware{Middleware(p.Workflow("orders"), nil), middleware.Timeout(time.Hour)}
				if order == "outside" {
					slices.Reverse(mw)
				}
				msg := message.NewMessage("1", nil)
				out, err := mw[0](mw[1](handler))(msg)
				if err != nil {
					t.Fatal(err)
				}
				pub, _ := Publisher(p.Producer("publish", profiler.Fence()))(make(shelf, 1))
				if err := pub.Publish("out", out...); err != nil {
					t.Error(err)
				}
				msg.Ack()
				profilertest.Equal(t, profilertest.Heard(t, p, &e), "1 publish completed", "1 orders completed")
			})
		}
	}
}

func TestCancelledPublishOutsideOfAHandlerFails(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{})
	pub, _ := Publisher(p.Producer("publish", profiler.Fence()))(make(shelf, 1))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	msg := message.NewMessage("1", nil)
	msg.SetContext(ctx)
	if err := pub.Publish("out", msg); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// PoisonQueue and Retry use the message again after its workflow has failed.
func TestFailedMessageGetsItsContextBack(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{})
	fenced, _ := Publisher(p.Producer("poison", profiler.Fence()))(make(shelf, 1))
	poison, err := middleware.PoisonQueue(fenced, "poison")
	if err != nil {
		t.Fatal(err)
	}
	fail := func(*message.Message) ([]*message.Message, error) { return nil, errFull }
	if _, err := poison(Middleware(p.Workflow("orders"), nil)(fail))(message.NewMessage("1", nil)); err != nil {
		t.Error(err)
	}
}

// Once must accept the next delivery of a message that its handler has nacked without returning an error.
func TestMessageThatItsHandlerNacksHasFailed(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	handle := Middleware(p.Workflow("orders", profiler.Once()), nil)(
		func(msg *message.Message) ([]*message.Message, error) {
			msg.Nack()
			return nil, nil
		})
	if _, err := handle(message.NewMessage("1", nil)); err != nil {
		t.Fatal(err)
	}
	profilertest.Equal(t, profilertest.Heard(t, p, &e), "1 orders failed: nacked")
}

func TestMetadataOfAnEarlierPoisoningIsKept(t *testing.T) {
	for _, poisoner := range []string{"h", "another handler"} {
		var e profilertest.Ear
		p := profilertest.Listen(t, &e)
		msg := message.NewMessage("1", nil)
		msg.Metadata.Set(middleware.ReasonForPoisonedKey, "disk full")
		msg.Metadata.Set(middleware.PoisonedHandlerKey, poisoner)
		want := maps.Clone(msg.Metadata)
		route(t, msg, make(shelf), Middleware(p.Workflow("orders"), nil)(
			func(msg *message.Message) ([]*message.Message, error) {
				if poisoner != "h" && !maps.Equal(msg.Metadata, want) {
					t.Errorf("the reader of a poison queue gets %v", msg.Metadata)
				}
				return nil, nil
			}))
		profilertest.Equal(t, profilertest.Heard(t, p, &e), "h/1 orders completed")
		if !maps.Equal(msg.Metadata, want) {
			t.Errorf("%v has become %v", want, msg.Metadata)
		}
	}
}
