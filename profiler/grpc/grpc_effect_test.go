package grpc

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// A sender cannot tell a read from a write, so it needs no effect around it.
func TestNoEffectIsNeededAroundTheClientInterceptors(t *testing.T) {
	p, _ := profilertest.New(t)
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
	if err != nil {
		t.Error(err)
	}
}
