package grpc

import (
	"context"
	"log"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestRehearsalDoesNotWarnOfTheClientInterceptors(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	p := profilertest.Rehearse(t)
	invoke := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error { return nil }
	open := func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (
		grpc.ClientStream, error,
	) {
		return nil, context.Canceled
	}

	err := p.Workflow("orders").Deliver(t.Context(), "o-17", func(ctx context.Context) error {
		_, _ = StreamClient(p.Producer("quotes"))(ctx, nil, nil, "/shop/Quotes", open)
		return UnaryClient(p.Producer("prices"))(ctx, "/shop/Price", nil, nil, nil, invoke)
	})
	if err != nil || strings.Contains(logged.String(), "WARN") {
		t.Errorf("got the error %v and the log %q, want neither an error nor a warning", err, &logged)
	}
}
