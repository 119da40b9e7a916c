package watermill

import (
	"context"
	"testing"

	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// A sender cannot tell a read from a write, so it needs no effect around it.
func TestNoEffectIsNeededAroundThePublisher(t *testing.T) {
	p, _ := profilertest.New(t)
	broker := gochannel.NewGoChannel(gochannel.Config{}, nil)
	defer func() { _ = broker.Close() }()

	err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		decorated, err := Publisher(p.Producer("audit"))(broker)
		if err != nil {
			return err
		}

		entry := message.NewMessage("a-1", nil)
		entry.SetContext(ctx)
		return decorated.Publish("audit", entry)
	})
	if err != nil {
		t.Error(err)
	}
}
