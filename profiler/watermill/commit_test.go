package watermill

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// single is a subscriber with one message.
type single struct{ msg *message.Message }

func (s single) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	messages := make(chan *message.Message, 1)
	messages <- s.msg
	context.AfterFunc(ctx, func() { close(messages) })
	return messages, nil
}

func (single) Close() error { return nil }

// answer returns what the source of msg has got so far.
func answer(msg *message.Message) string {
	select {
	case <-msg.Acked():
		return "ack"
	case <-msg.Nacked():
		return "nack"
	default:
		return "no answer"
	}
}

// route passes msg through a router, and returns when it is answered.
func route(t *testing.T, msg *message.Message, pub message.Publisher, h message.HandlerFunc) {
	t.Helper()
	router, err := message.NewRouter(message.RouterConfig{}, wm.NopLogger{})
	if err != nil {
		t.Fatal(err)
	}
	router.AddHandler("h", "in", single{msg}, "out", pub, h)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-msg.Acked():
		case <-msg.Nacked():
		case <-time.After(10 * time.Second):
		}
	}()
	if err := router.Run(ctx); err != nil {
		t.Error(err)
	}
}

func TestCommitBeforeTheAck(t *testing.T) {
	consume := func(*message.Message) ([]*message.Message, error) { return nil, nil }
	for _, tt := range []struct {
		name, id   string
		handler    message.HandlerFunc
		publishers int // how often the publisher is decorated
		want       string
	}{
		{"nothing returned", "1", consume, 0, "no answer, 0 open, 0 published"},
		{"done before", "done", nil, 0, "no answer, 0 open, 0 published"},
		{"with a Publisher", "1", forward, 1, "no answer, 0 open, 1 published"},
		{"with two", "1", forward, 2, "no answer, 0 open, 1 published"},
		{"without one", "1", forward, 0, "no answer, 1 open, 0 published"},
	} {
		for want, failure := range map[string]error{"ack": nil, "nack": deliverytest.ErrDeposed} {
			t.Run(tt.name+", "+want, func(t *testing.T) {
				msg, out, lastCommit := message.NewMessage(tt.id, nil), make(shelf, 1), "none"
				var p *profiler.Profiler
				p, plugin := deliverytest.Listen(t, func() error {
					lastCommit = fmt.Sprintf("%s, %d open, %d published", answer(msg), p.Stats().Open, len(out))
					if lastCommit != tt.want {
						return nil
					}
					return failure
				})
				var pub message.Publisher = out
				for range tt.publishers {
					pub, _ = Publisher(p.Producer("publish", profiler.Fence()))(pub)
				}
				uuid := func(m *message.Message) string { return m.UUID }
				route(t, msg, pub, Middleware(p.Workflow("orders", profiler.Once()), uuid)(tt.handler))
				profilertest.Heard(t, p, &plugin.Ear)
				if lastCommit != tt.want || answer(msg) != want || p.Stats().Late > 0 {
					t.Errorf("the last commit had %s; then came %s, with %+v", lastCommit, answer(msg), p.Stats())
				}
				if tt.id != "done" && !plugin.Declared(tt.id).Repeats {
					t.Error("the source is not declared to repeat")
				}
			})
		}
	}
}

// The redelivery may reach another process, so the plugins have to learn of the nack without it.
func TestLateNackIsCommittedAsAnotherAttempt(t *testing.T) {
	commits := make(chan string, 3)
	var p *profiler.Profiler
	var plugin *deliverytest.Plugin
	p, plugin = deliverytest.Listen(t, func() error {
		commits <- fmt.Sprintf("%d open, revoked %v", p.Stats().Open, plugin.Declared("1").Revoked)
		return nil
	})
	consume := func(*message.Message) ([]*message.Message, error) { return nil, nil }
	handle := Middleware(p.Workflow("orders", profiler.Once()), nil)(consume)
	want := func(commit string) {
		t.Helper()
		select {
		case got := <-commits:
			if got != commit {
				t.Errorf("the commit has %s, want %s", got, commit)
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("there is no commit with %s", commit)
		}
	}
	deliver := func(commit string) *message.Message {
		msg := message.NewMessage("1", nil)
		if _, err := handle(msg); err != nil {
			t.Fatal(err)
		}
		want(commit)
		return msg
	}
	deliver("0 open, revoked false").Nack()
	want("1 open, revoked true")
	deliver("0 open, revoked true").Ack()
	if heard := profilertest.Heard(t, p, &plugin.Ear); !strings.Contains(fmt.Sprint(heard), "1 orders failed") {
		t.Errorf("the reports are %q", heard)
	}
}

// Outer middleware can fail after the end is committed, for example when it commits a transaction of its own.
func TestOnlyTheDeliveryAfterALateFailureRunsAgain(t *testing.T) {
	for name, want := range map[string]bool{"acked": false, "acked, same": false, "nacked": true, "retried": true} {
		p, plugin := deliverytest.Listen(t, func() error { return nil })
		consume := func(*message.Message) ([]*message.Message, error) { return nil, nil }
		handle := Middleware(p.Workflow("orders", profiler.Once()), nil)(consume)
		deliver := func(msg *message.Message, revoked bool) {
			t.Helper()
			if _, err := handle(msg); err != nil {
				t.Fatal(err)
			}
			if got := plugin.Declared("1"); got != (delivery.Source{Repeats: true, Awaits: true, Revoked: revoked}) {
				t.Errorf("%s: the source is %+v, want Revoked to be %v", name, got, revoked)
			}
		}
		msg, next, duplicate := message.NewMessage("1", nil), message.NewMessage("1", nil), message.NewMessage("1", nil)
		deliver(msg, false)
		switch name {
		case "acked":
			msg.Ack()
		case "acked, same":
			msg.Ack()
			next = msg
		case "nacked":
			msg.Nack()
		case "retried":
			next = msg
		}
		deliver(next, want)
		next.Ack()
		deliver(duplicate, false)
		duplicate.Ack()
	}
}

// A duplicate that was nacked as under way comes again at once, so it meets the repeat's wait for its commit.
func TestLateFailureAllowsOneSuccessfulRepeat(t *testing.T) {
	var duringCommit func()
	p, plugin := deliverytest.Listen(t, func() error {
		if f := duringCommit; f != nil {
			duringCommit = nil
			f()
		}
		return nil
	})
	var result error
	consume := func(*message.Message) ([]*message.Message, error) { return nil, result }
	handle := Middleware(p.Workflow("orders", profiler.Once()), nil)(consume)
	deliver := func(name string, revoked bool) *message.Message {
		msg := message.NewMessage("1", nil)
		if _, err := handle(msg); !errors.Is(err, result) {
			t.Errorf("%s returns %v, want %v", name, err, result)
		}
		if got := plugin.Declared("1").Revoked; got != revoked {
			t.Errorf("%s has Revoked %v", name, got)
		}
		return msg
	}
	deliver("the first delivery", false).Nack()
	result = errors.New("the carrier is closed")
	deliver("the repeat that fails", true).Nack()

	result = nil
	met := false
	duringCommit = func() {
		met = plugin.Declared("1").Revoked
		deliver("the duplicate", false).Ack()
	}
	repeat := message.NewMessage("1", nil)
	if _, err := handle(repeat); err != nil || !met {
		t.Errorf("the second repeat returns %v, and has Revoked %v", err, met)
	}
	repeat.Ack()
}

// Such a workflow has failed, so Once accepts the next delivery anyway. A revocation could only admit a duplicate.
func TestHandlersOwnNackRevokesNothing(t *testing.T) {
	p, plugin := deliverytest.Listen(t, func() error { return nil })
	nack := func(msg *message.Message) ([]*message.Message, error) {
		msg.Nack()
		return nil, nil
	}
	handle := Middleware(p.Workflow("orders", profiler.Once()), nil)(nack)
	for i := range 2 {
		if _, err := handle(message.NewMessage("1", nil)); err != nil || plugin.Declared("1").Revoked {
			t.Errorf("delivery %d returns %v, and its source is %+v", i, err, plugin.Declared("1"))
		}
	}
}
