package adapters

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/profiler"
	grpchook "github.com/interlok-ha/interlok-ha/profiler/grpc"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// This file has the sources of the table of situations whose senders wait for an answer: HTTP and gRPC. Their servers
// outlive a master, like a floating address, and pass each request to the middleware of the latest master.

// latest is the middleware of the latest master.
type latest[T any] struct {
	// mu guards value.
	mu    sync.Mutex
	value T
}

func (l *latest[T]) set(value T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.value = value
}

func (l *latest[T]) get() T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.value
}

// httpInlet is a caller that repeats its request after a status of 500 or above.
type httpInlet struct {
	s       *scene
	server  *httptest.Server
	handler latest[http.Handler]
	last    parcel
}

func openHTTP(s *scene) inlet {
	h := &httpInlet{s: s}
	h.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		h.handler.get().ServeHTTP(w, r)
	}))
	s.t.Cleanup(h.server.Close)
	return h
}

func (h *httpInlet) connect(_ context.Context, step *profiler.Step) (wait func()) {
	options := httphook.Options{Caller: func(*http.Request) string { return "ann" }}
	if h.s.choosesID {
		options.Key = func(*http.Request) string { return "own" }
	}

	h.handler.set(httphook.Middleware(step, options)(http.HandlerFunc(h.serve)))
	return func() {}
}

func (h *httpInlet) serve(w http.ResponseWriter, r *http.Request) {
	switch err := h.s.handle(r.Context()); {
	case err == nil:
		w.WriteHeader(http.StatusCreated)
	case profiler.IsPermanent(err):
		w.WriteHeader(http.StatusNotFound)
	default:
		w.WriteHeader(http.StatusBadGateway)
	}
}

func (h *httpInlet) send(p parcel) { h.last = p }

func (h *httpInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	if err := pause(ctx); err != nil {
		return "", false, err
	}

	request := must(http.NewRequestWithContext(ctx, http.MethodPost, h.server.URL, strings.NewReader(h.last.content)))
	if h.last.id != "" {
		request.Header.Set("Idempotency-Key", h.last.id)
	}
	response, err := h.server.Client().Do(request)
	if err != nil {
		return "", false, err
	}
	defer response.Body.Close()

	answer = fmt.Sprint(response.StatusCode)
	if response.Header.Get("Idempotent-Replayed") == "true" {
		answer += " replayed"
	}
	return answer, response.StatusCode < http.StatusInternalServerError, nil
}

// grpcInlet is a client that repeats its call after the codes of a failing server.
type grpcInlet struct {
	pb.UnimplementedTestServiceServer
	s           *scene
	client      pb.TestServiceClient
	interceptor latest[grpc.UnaryServerInterceptor]
	last        parcel
}

func openGRPC(s *scene) inlet {
	g := &grpcInlet{s: s}
	server := grpc.NewServer(grpc.UnaryInterceptor(g.intercept))
	pb.RegisterTestServiceServer(server, g)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(s.t, err)
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(server.Stop)

	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	g.client = pb.NewTestServiceClient(conn)
	return g
}

// intercept recovers from a panic of the latest master's interceptor.
func (g *grpcInlet) intercept(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
) (_ any, err error) {
	defer func() {
		if recover() != nil {
			err = status.Error(codes.Unknown, "the method has panicked")
		}
	}()
	return g.interceptor.get()(ctx, request, info, next)
}

func (g *grpcInlet) connect(_ context.Context, step *profiler.Step) (wait func()) {
	options := grpchook.Options{Caller: func(context.Context) string { return "ann" }}
	if g.s.choosesID {
		options.Key = func(context.Context, any, string) string { return "own" }
	}

	g.interceptor.set(grpchook.Deliver(step, options))
	return func() {}
}

func (g *grpcInlet) UnaryCall(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	switch err := g.s.handle(ctx); {
	case err == nil:
		return new(pb.SimpleResponse), nil
	case profiler.IsPermanent(err):
		return nil, status.Error(codes.NotFound, err.Error())
	default:
		return nil, status.Error(codes.Internal, err.Error())
	}
}

func (g *grpcInlet) send(p parcel) { g.last = p }

func (g *grpcInlet) nextAnswer(ctx context.Context) (answer string, isFinal bool, _ error) {
	if err := pause(ctx); err != nil {
		return "", false, err
	}

	if g.last.id != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", g.last.id)
	}
	var trailer metadata.MD
	request := &pb.SimpleRequest{Payload: &pb.Payload{Body: []byte(g.last.content)}}
	_, err := g.client.UnaryCall(ctx, request, grpc.Trailer(&trailer))

	code := status.Code(err)
	answer = code.String()
	if len(trailer["idempotent-replayed"]) > 0 {
		answer += " replayed"
	}
	return answer, code != codes.Unavailable && code != codes.Internal && code != codes.Unknown, nil
}
