package natshook

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func (*answeredMsg) InProgress() error { return nil }

func TestRefusedMessageIsTriedExactlySixTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := profilertest.New(t)
		workflow, err := adapter.Open(t.Context(), "natshook", p.Workflow("orders"))
		if err != nil {
			t.Fatal(err)
		}

		// The handler returns the error that an effect gets if the cluster refuses it.
		tries := 0
		r := &reader{workflow: workflow, fn: func(context.Context, jetstream.Msg) error {
			tries++
			return adapter.ErrUnrecorded
		}}
		m := message{Msg: &answeredMsg{}, config: &jetstream.ConsumerConfig{}, slot: &slot{isHeld: true}}

		if last := r.deliver(t.Context(), m, "o-17"); tries != 6 || !errors.Is(last.err, adapter.ErrUnrecorded) {
			t.Errorf("the message ends after %d tries with %v, want the refusal after 6", tries, last.err)
		}
	})
}
