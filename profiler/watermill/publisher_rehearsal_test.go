package watermill

import (
	"context"
	"log"
	"strings"
	"testing"

	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestRehearsalDoesNotWarnOfThePublisher(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	p := profilertest.Rehearse(t)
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
	if err != nil || strings.Contains(logged.String(), "WARN") {
		t.Errorf("got the error %v and the log %q, want neither an error nor a warning", err, &logged)
	}
}
