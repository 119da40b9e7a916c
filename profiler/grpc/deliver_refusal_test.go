package grpc

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// A server with another codec, such as one for JSON, passes any value to its interceptors.
func TestDeliverAnswersInternalForARequestThatCannotBeRecorded(t *testing.T) {
	for _, c := range []struct {
		name     string
		request  any
		wantText string
	}{
		{"plain struct", &struct{ Item string }{"kettle"}, "is not a message of Protocol Buffers"},
		{"message that cannot be marshalled", wrapperspb.String("\xff"), "invalid UTF-8"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, _ := profilertest.New(t)
			intercept := Deliver(p.Workflow("orders"), Options{Caller: account})
			ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("account", "ann", "idempotency-key", "o-17"))
			info := &grpc.UnaryServerInfo{FullMethod: "/shop.Till/Order"}
			calls := 0
			method := func(context.Context, any) (any, error) {
				calls++
				return new(testpb.Empty), nil
			}

			_, err := intercept(ctx, c.request, info, method)
			wantCode(t, err, codes.Internal)
			wantEqual(t, "calls of the method", calls, 0)
			if text := status.Convert(err).Message(); !strings.Contains(text, c.wantText) {
				t.Errorf("text of the answer = %q, want one with %q", text, c.wantText)
			}

			// The refusal has not used up the idempotency key.
			_, err = intercept(ctx, wrapperspb.String("kettle"), info, method)
			wantCode(t, err, codes.OK)
			wantEqual(t, "calls of the method", calls, 1)
		})
	}
}

func TestDeliverAcceptsAKeyOfExactly255Bytes(t *testing.T) {
	s := new(till).open(t)
	for size, want := range map[int]codes.Code{255: codes.OK, 256: codes.InvalidArgument} {
		_, err := s.client.UnaryCall(keyed(t.Context(), "ann", strings.Repeat("k", size)), new(testpb.SimpleRequest))
		wantCode(t, err, want)
	}
}
