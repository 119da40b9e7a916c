package cloudevents

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/cloudevents/sdk-go/v2/client"
	"github.com/cloudevents/sdk-go/v2/event"
	"github.com/cloudevents/sdk-go/v2/protocol"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"

	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// send passes an event from the SDK's HTTP sender to its HTTP receiver, which calls fn.
func send(t *testing.T, fn func(context.Context, event.Event) protocol.Result) protocol.Result {
	t.Helper()
	transport, err := cehttp.New()
	if err != nil {
		t.Fatal(err)
	}
	handler, err := client.NewHTTPReceiveHandler(t.Context(), transport, fn)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	defer server.Close()
	sender, err := client.NewHTTP(cehttp.WithTarget(server.URL), cehttp.WithClient(*server.Client()))
	if err != nil {
		t.Fatal(err)
	}
	return sender.Send(t.Context(), order("1"))
}

func TestCompletedIfTheSenderGetsAnACK(t *testing.T) {
	for _, result := range []protocol.Result{
		cehttp.NewResult(200, "fine"),
		cehttp.NewResult(202, "accepted"),
		fmt.Errorf("queued: %w", cehttp.NewResult(202, "accepted")),
		cehttp.NewResult(0, "without a status"),
		cehttp.NewResult(304, "not modified"),
		cehttp.NewResult(429, "busy"),
		cehttp.NewResult(500, "%w", protocol.ResultACK),
	} {
		var e profilertest.Ear
		p := profilertest.Listen(t, &e)
		got := send(t, Receiver(p.Workflow("orders"), nil, func(context.Context, event.Event) protocol.Result {
			return result
		}))
		ends := profilertest.Heard(t, p, &e)
		if strings.HasSuffix(ends[0], "completed") != protocol.IsACK(got) {
			t.Errorf("%v: the sender got %v, and the report is %q", result, got, ends)
		}
	}
}

func TestSenderRepeatsIfMastershipEndsBeforeTheCommit(t *testing.T) {
	p, plugin := deliverytest.Listen(t, func() error { return deliverytest.ErrDeposed })
	accept := func(context.Context, event.Event) protocol.Result { return nil }
	got := send(t, Receiver(p.Workflow("orders", profiler.Once()), nil, accept))
	if !protocol.ResultIs(got, cehttp.NewResult(503, "")) || !plugin.Declared("/shop|1").Repeats {
		t.Errorf("got %v, and declared %+v", got, plugin.Declared("/shop|1"))
	}
}
