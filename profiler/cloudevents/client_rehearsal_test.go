package cloudevents_test

import (
	"context"
	"log"
	"strings"
	"testing"

	"github.com/cloudevents/sdk-go/v2/client"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/cloudevents/sdk-go/v2/protocol"

	"github.com/interlok-ha/interlok-ha/profiler/cloudevents"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// acceptingClient accepts each event without sending it.
type acceptingClient struct{ client.Client }

func (acceptingClient) Send(context.Context, event.Event) protocol.Result { return nil }

func TestRehearsalDoesNotWarnOfTheClient(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	p := profilertest.Rehearse(t)
	err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		return cloudevents.Client(p.Producer("audit"), acceptingClient{}).Send(ctx, event.New())
	})
	if err != nil || strings.Contains(logged.String(), "WARN") {
		t.Errorf("got the error %v and the log %q, want neither an error nor a warning", err, &logged)
	}
}
