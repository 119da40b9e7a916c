package grpc

import (
	"context"
	"strings"
	"testing"

	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// By default grpc-gateway drops the header Idempotency-Key, so the sender may well have set it.
func TestErrorForAMissingKeyNamesTheGatewaysMatcher(t *testing.T) {
	method := func(ctx context.Context, _ any) (any, error) {
		return profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return 1, nil })
	}
	keyInRequest := func(context.Context, any, string) string { return "" }

	for _, o := range []Options{{Caller: account}, {Caller: account, Key: keyInRequest}} {
		p, _ := profilertest.New(t)
		_, err := Deliver(p.Workflow("orders"), o)(t.Context(), new(testpb.SimpleRequest), orderInfo, method)

		wantHint := o.Key == nil
		if err == nil || strings.Contains(err.Error(), "WithIncomingHeaderMatcher") != wantHint {
			t.Errorf("error = %v, want one that names the matcher: %v", err, wantHint)
		}
	}
}
