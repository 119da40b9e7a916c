package watermill

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"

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

// publishFunc is a publisher that passes each call to a function.
type publishFunc func(messages []*message.Message) error

func (f publishFunc) Publish(_ string, messages ...*message.Message) error { return f(messages) }

func (publishFunc) Close() error { return nil }

func messageIn(ctx context.Context, uuid string) *message.Message {
	msg := message.NewMessage(uuid, nil)
	msg.SetContext(ctx)
	return msg
}

func TestMessagesOfOneWorkflowAreOneStep(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	errFull := errors.New("disk full")
	var result error
	pub, _ := Publisher(p.Producer("publish"))(publishFunc(func([]*message.Message) error { return result }))

	ctx, span, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "m1")
	for _, result = range []error{errFull, nil} {
		if err := pub.Publish("out", messageIn(ctx, "a"), messageIn(ctx, "b")); !errors.Is(err, result) {
			t.Errorf("error = %v, want %v", err, result)
		}
	}
	span.End(nil)

	profilertest.Equal(t, profilertest.Heard(t, p, &e),
		"m1 publish failed: disk full", "m1 publish completed", "m1 orders completed")
}

func TestPublishHasTheDeadlineOfItsFenceAndItsOwnValues(t *testing.T) {
	type ownKey struct{}
	e := profilertest.Ear{Shut: profilertest.ErrShut}
	p := profilertest.Listen(t, &e)
	published := 0
	step := p.Producer("publish", profiler.Fence(), profiler.Timeout(time.Hour))
	pub, _ := Publisher(step)(publishFunc(func(messages []*message.Message) error {
		published++
		ctx := messages[0].Context()
		if _, ok := ctx.Deadline(); !ok || ctx.Value(ownKey{}) != true {
			t.Errorf("context = %v, want the fence's deadline and the message's value", ctx)
		}
		return nil
	}))

	ctx, span, _ := p.Workflow("orders", profiler.Again()).Begin(t.Context(), "m1")
	defer span.End(nil)
	own := context.WithValue(ctx, ownKey{}, true)
	msg := messageIn(own, "a")
	if err := pub.Publish("out", msg); !errors.Is(err, profilertest.ErrShut) || published != 0 {
		t.Errorf("error = %v after %d publishes, want a refusal and none", err, published)
	}

	e.Answer(nil)
	if err := pub.Publish("out", msg); err != nil || published != 1 || msg.Context() != own {
		t.Errorf("error = %v after %d publishes, want one that restores the context", err, published)
	}
}

func TestPublishOutsideOfAWorkflowHasTheUUID(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	pub, _ := Publisher(p.Producer("publish"))(make(shelf, 2))
	if err := pub.Publish("out", message.NewMessage("a", nil), message.NewMessage("b", nil)); err != nil {
		t.Fatal(err)
	}
	if err := pub.Publish("out"); err != nil {
		t.Fatal(err)
	}

	got := profilertest.Heard(t, p, &e)
	slices.Sort(got) // There is no order between messages.
	profilertest.Equal(t, got, "a publish completed", "b publish completed")
}

// single is a subscriber with one message.
type single struct{ msg *message.Message }

func (s single) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	messages := make(chan *message.Message, 1)
	messages <- s.msg
	context.AfterFunc(ctx, func() { close(messages) })
	return messages, nil
}

func (single) Close() error { return nil }

func TestTimeoutDoesNotCancelThePublish(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{})
	router, err := message.NewRouter(message.RouterConfig{}, wm.NopLogger{})
	if err != nil {
		t.Fatal(err)
	}
	msg := message.NewMessage("1", nil)
	out := make(shelf, 1)
	router.AddMiddleware(middleware.Timeout(time.Hour))
	router.AddPublisherDecorators(Publisher(p.Producer("publish", profiler.Fence())))
	router.AddHandler("h", "in", single{msg}, "out", out, message.PassthroughHandler)

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		select {
		case <-msg.Acked():
		case <-msg.Nacked():
		}
	}()
	if err := router.Run(ctx); err != nil || len(out) != 1 {
		t.Errorf("error = %v with %d messages published, want 1", err, len(out))
	}
}

func TestCancelledPublishOutsideOfAHandlerFails(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{})
	pub, _ := Publisher(p.Producer("publish", profiler.Fence()))(make(shelf, 1))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if err := pub.Publish("out", messageIn(ctx, "1")); !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v, want a cancellation", err)
	}
}

func TestPublisherWithoutAStepIsUnchanged(t *testing.T) {
	var p *profiler.Profiler
	out := make(shelf)
	if pub, err := Publisher(p.Producer("w"))(out); err != nil || pub != message.Publisher(out) {
		t.Errorf("publisher = %T with the error %v, want the original", pub, err)
	}
}
