package grpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// service answers with the id in the metadata; asked for -1 bytes
// it fails, and for -3 it waits until the call is over.
type service struct {
	testpb.UnimplementedTestServiceServer
	mu    sync.Mutex
	calls int
	ids   []string // of a call that has more than one
	over  chan struct{}
}

func (s *service) work(ctx context.Context, size int32) (*testpb.Payload, error) {
	s.mu.Lock()
	s.calls++
	if md, _ := metadata.FromIncomingContext(ctx); len(md.Get(Key)) > 1 {
		s.ids = md.Get(Key)
	}
	s.mu.Unlock()
	switch size {
	case -1:
		return nil, status.Error(codes.ResourceExhausted, "sold out")
	case -3:
		<-ctx.Done()
		close(s.over)
		return nil, ctx.Err()
	}
	return &testpb.Payload{Body: []byte(ID(ctx, nil, ""))}, nil
}

func (s *service) UnaryCall(ctx context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	p, err := s.work(ctx, r.ResponseSize)
	return &testpb.SimpleResponse{Payload: p}, err
}

func (s *service) FullDuplexCall(stream testpb.TestService_FullDuplexCallServer) error {
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		p, err := s.work(stream.Context(), r.ResponseParameters[0].Size)
		if err != nil {
			return err
		}
		if err := stream.Send(&testpb.StreamingOutputCallResponse{Payload: p}); err != nil {
			return err
		}
	}
}

func (s *service) StreamingInputCall(stream testpb.TestService_StreamingInputCallServer) error {
	n := 0
	for {
		_, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return stream.SendAndClose(&testpb.StreamingInputCallResponse{AggregatedPayloadSize: int32(n)})
		} else if err != nil {
			return err
		}
		n++
	}
}

// dial starts a server on an in-memory connection and returns a client of it.
func dial(t *testing.T, client *profiler.Profiler, opts ...profiler.StepOption) (testpb.TestServiceClient, *service) {
	t.Helper()
	lis := bufconn.Listen(1 << 20)
	srv := grpc.NewServer()
	impl := &service{over: make(chan struct{})}
	testpb.RegisterTestServiceServer(srv, impl)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(lis) }()
	call := client.Producer("call", opts...)
	cc, err := grpc.NewClient("passthrough:///bufconn",
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return lis.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(UnaryClient(call)), grpc.WithStreamInterceptor(StreamClient(call)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cc.Close()
		srv.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return testpb.NewTestServiceClient(cc), impl
}

func ask(size int32) *testpb.StreamingOutputCallRequest {
	return &testpb.StreamingOutputCallRequest{ResponseParameters: []*testpb.ResponseParameters{{Size: size}}}
}

func TestUnary(t *testing.T) {
	for _, tt := range []struct {
		name, set, id string // set: in the metadata
		size          int32
		client        string
	}{
		{"good", "", "m1", 0, "completed"},
		{"own id", "mine", "mine", 0, "completed"},
		{"fails", "", "m1", -1, "failed: rpc error: code = ResourceExhausted desc = sold out"},
	} {
		for _, opts := range [][]profiler.StepOption{nil, {profiler.Fence()}} {
			t.Run(fmt.Sprint(tt.name, len(opts)), func(t *testing.T) {
				var ce profilertest.Ear
				cp := profilertest.Listen(t, &ce)
				cl, impl := dial(t, cp, opts...)
				ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
				if tt.set != "" {
					ctx = metadata.AppendToOutgoingContext(ctx, Key, tt.set)
				}
				resp, err := cl.UnaryCall(ctx, &testpb.SimpleRequest{ResponseSize: tt.size})
				if got := string(resp.GetPayload().GetBody()); err == nil && got != tt.id || (err != nil) != (tt.size != 0) {
					t.Errorf("UnaryCall returned %q and %v, want %q or an error: %t", got, err, tt.id, tt.size != 0)
				}
				span.End(nil)
				profilertest.Equal(t, profilertest.Heard(t, cp, &ce), "m1 call "+tt.client, "m1 w completed")
				if impl.ids != nil {
					t.Errorf("ids = %q, want none", impl.ids)
				}
			})
		}
	}
}

func TestDuplex(t *testing.T) {
	for _, opts := range [][]profiler.StepOption{nil, {profiler.Fence()}} {
		var ce profilertest.Ear
		cp := profilertest.Listen(t, &ce)
		cl, _ := dial(t, cp, opts...)
		ctx := metadata.AppendToOutgoingContext(t.Context(), Key, "m2") // outside of any workflow
		stream, err := cl.FullDuplexCall(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := stream.Send(ask(0)); err != nil {
				t.Fatal(err)
			}
			if r, err := stream.Recv(); err != nil || string(r.Payload.Body) != "m2" {
				t.Fatalf("Recv returned %v and %v, want the payload m2", r, err)
			}
		}
		profilertest.Equal(t, profilertest.Ends(t, cp, &ce))
		if err := stream.CloseSend(); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		profilertest.Equal(t, profilertest.Ends(t, cp, &ce), "m2 call completed")
	}
}

func TestStreamFails(t *testing.T) {
	var ce profilertest.Ear
	cp := profilertest.Listen(t, &ce)
	cl, _ := dial(t, cp)
	ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	stream, err := cl.FullDuplexCall(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(ask(-1)); err != nil {
		t.Fatal(err)
	}
	_, err = stream.Recv()
	if status.Code(err) != codes.ResourceExhausted {
		t.Fatal(err)
	}
	span.End(&err)
	profilertest.Equal(t, profilertest.Heard(t, cp, &ce), "m1 call failed: "+err.Error(), "m1 w failed: "+err.Error())
}

// TestOneAnswer: a stream of requests ends with the one answer.
func TestOneAnswer(t *testing.T) {
	var ce profilertest.Ear
	cp := profilertest.Listen(t, &ce)
	cl, _ := dial(t, cp)
	ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	stream, err := cl.StreamingInputCall(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := stream.Send(&testpb.StreamingInputCallRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	if r, err := stream.CloseAndRecv(); err != nil || r.AggregatedPayloadSize != 3 {
		t.Fatalf("CloseAndRecv returned %v and %v, want the size 3", r, err)
	}
	span.End(nil)
	profilertest.Equal(t, profilertest.Heard(t, cp, &ce), "m1 call completed", "m1 w completed")
}

// TestLeft: who cancels need not receive.
func TestLeft(t *testing.T) {
	var ce profilertest.Ear
	cp := profilertest.Listen(t, &ce)
	cl, impl := dial(t, cp)
	ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	callCtx, cancel := context.WithCancel(ctx)
	stream, err := cl.FullDuplexCall(callCtx)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(ask(-3)); err != nil {
		t.Fatal(err)
	}
	for n := 0; n == 0; {
		impl.mu.Lock()
		n = impl.calls
		impl.mu.Unlock()
	}
	cancel()
	<-impl.over
	for len(profilertest.Ends(t, cp, &ce)) == 0 { // gRPC hears of it a moment later
	}
	span.End(nil)
	profilertest.Equal(t, profilertest.Heard(t, cp, &ce), "m1 call failed: rpc error: code = Canceled desc = context canceled", "m1 w completed")
}

func TestRefusedCallIsNotMade(t *testing.T) {
	ce := profilertest.Ear{Shut: profilertest.ErrShut}
	cp := profilertest.Listen(t, &ce)
	cl, impl := dial(t, cp)
	ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	if _, err := cl.UnaryCall(ctx, &testpb.SimpleRequest{}); !errors.Is(err, profilertest.ErrShut) {
		t.Errorf("unary: %v", err)
	}
	if _, err := cl.FullDuplexCall(ctx); !errors.Is(err, profilertest.ErrShut) {
		t.Errorf("stream: %v", err)
	}
	span.End(nil)
	const refused = `m1 call failed: profiler: the producer "call" does not run: not master`
	profilertest.Equal(t, profilertest.Heard(t, cp, &ce), refused, refused, "m1 w completed")
	if impl.calls != 0 {
		t.Errorf("called %d times", impl.calls)
	}
}

// TestNotOpened: an interceptor further in that refuses ends the step as well.
func TestNotOpened(t *testing.T) {
	var ce profilertest.Ear
	cp := profilertest.Listen(t, &ce)
	ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), "m1")
	errNo := errors.New("no")
	opts := slices.Grow([]grpc.CallOption{}, 4)
	_, err := StreamClient(cp.Producer("call"))(ctx, &grpc.StreamDesc{}, nil, "m", func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
		return nil, errNo
	}, opts...)
	if !errors.Is(err, errNo) {
		t.Error(err)
	}
	span.End(nil)
	profilertest.Equal(t, profilertest.Heard(t, cp, &ce), "m1 call failed: no", "m1 w completed")
}

func TestDisabled(t *testing.T) {
	cl, impl := dial(t, nil)
	if _, err := cl.UnaryCall(t.Context(), &testpb.SimpleRequest{}); err != nil {
		t.Error(err)
	}
	stream, err := cl.FullDuplexCall(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(ask(0)); err != nil {
		t.Error(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Error(err)
	}
	if err := stream.CloseSend(); err != nil {
		t.Error(err)
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) || impl.calls != 2 {
		t.Errorf("%v, %d calls", err, impl.calls)
	}
}

// TestIDs: whatever a message is called, the call goes through and the id arrives.
func TestIDs(t *testing.T) {
	cp, _ := profiler.New(profiler.Config{}) // A ledger would refuse the id that is not UTF-8.
	cl, _ := dial(t, cp)
	for _, id := range []string{"o-17", "Bestellung für Åse", "a\nb", "\x00\x7f", " padded ", "\xff"} {
		ctx, span, _ := cp.Workflow("w", profiler.Again()).Begin(t.Context(), id)
		resp, err := cl.UnaryCall(ctx, &testpb.SimpleRequest{})
		span.End(nil)
		if got := string(resp.GetPayload().GetBody()); err != nil || got != id {
			t.Errorf("%q arrives as %q, %v", id, got, err)
		}
	}
}
