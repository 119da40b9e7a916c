package grpc

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// flakyService fails its first call, and then replies with as many bytes as the request asks for.
type flakyService struct {
	testpb.UnimplementedTestServiceServer
	calls atomic.Int64
}

func (s *flakyService) UnaryCall(_ context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	if s.calls.Add(1) == 1 {
		return nil, status.Error(codes.Unavailable, "the carrier is down")
	}
	return &testpb.SimpleResponse{Username: strings.Repeat("x", int(r.GetResponseSize()))}, nil
}

// Unlike Connect, gRPC's own server announces its trailers. Its client has to accept the middleware's replays.
func TestServerUnderTheMiddlewareForHTTP(t *testing.T) {
	var service flakyService
	server := grpc.NewServer()
	testpb.RegisterTestServiceServer(server, &service)

	p, _ := profilertest.New(t)
	caller := func(r *http.Request) string { return r.Header.Get("Account") }
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})
	web := httptest.NewUnstartedServer(once(server))
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	web.Start()
	defer web.Close()

	conn := must(grpc.NewClient(web.Listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	order := func(key string, size int32, want codes.Code) {
		t.Helper()
		request := &testpb.SimpleRequest{ResponseSize: size}
		reply, err := testpb.NewTestServiceClient(conn).UnaryCall(keyed(t.Context(), "ann", key), request)
		if got := len(reply.GetUsername()); status.Code(err) != want || (err == nil && got != int(size)) {
			t.Errorf("order %s gets %d bytes and %v, want %d and %v", key, got, err, size, want)
		}
	}

	order("small", 5, codes.Unavailable)
	order("small", 5, codes.OK)
	order("small", 5, codes.OK)
	order("large", 100_000, codes.OK)
	order("large", 100_000, codes.AlreadyExists)
	wantEqual(t, "calls", service.calls.Load(), 3)
}
