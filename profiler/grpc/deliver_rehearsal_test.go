package grpc

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestClientGetsOnlyTheLastRunOfARehearsal(t *testing.T) {
	s := &till{after: func(ctx context.Context) error { return grpc.SetTrailer(ctx, metadata.Pairs("total", "30")) }}
	s.open(t).master.Store(profilertest.Rehearse(t))

	var header, trailer metadata.MD
	_, err := s.order(t.Context(), grpc.Header(&header), grpc.Trailer(&trailer))
	wantEqual(t, "the error", err, nil)
	wantEqual(t, "runs", s.calls.Load(), 2)
	wantEqual(t, "charges", s.charges.Load(), 1)
	wantEqual(t, "values of the header", len(header["till"]), 1)
	wantEqual(t, "values of the trailer", len(trailer["total"]), 1)
}

func TestEachRunOfARehearsalGetsItsOwnRequest(t *testing.T) {
	var s till
	double := func(ctx context.Context, request any) (any, error) {
		r := request.(*testpb.SimpleRequest)
		r.ResponseSize *= 2
		return s.UnaryCall(ctx, r)
	}

	intercept := Deliver(profilertest.Rehearse(t).Workflow("orders"), Options{Caller: account})
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("account", "ann", "idempotency-key", "o-17"))
	info := &grpc.UnaryServerInfo{FullMethod: testpb.TestService_UnaryCall_FullMethodName}
	reply := must(intercept(ctx, &testpb.SimpleRequest{ResponseSize: 1}, info, double))

	wantEqual(t, "runs", s.calls.Load(), 2)
	wantEqual(t, "the reply", reply.(*testpb.SimpleResponse).GetHostname(), "xx")
}
