package grpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// till is a server whose method sends a header, charges, and replies with the receipt.
type till struct {
	testpb.UnimplementedTestServiceServer
	// before is returned in place of the charge, and after runs behind it.
	before error
	after  func(context.Context) error

	calls, charges atomic.Int32
	client         testpb.TestServiceClient
	master         atomic.Pointer[profiler.Profiler]
	takeover       func() *profiler.Profiler
}

func (s *till) charge(ctx context.Context) (receipt string, _ error) {
	return profiler.Effect(ctx, "charge", "", func(context.Context, string) (string, error) {
		return fmt.Sprint("r-", s.charges.Add(1)), nil
	})
}

func (s *till) UnaryCall(ctx context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	s.calls.Add(1)
	_ = grpc.SendHeader(ctx, metadata.Pairs("till", "1"))
	if s.before != nil {
		return nil, s.before
	}

	receipt, err := s.charge(ctx)
	if err != nil {
		return nil, status.Error(codes.Internal, "the method hides its error")
	}
	if s.after != nil {
		err = s.after(ctx)
	}
	return &testpb.SimpleResponse{Username: receipt, Hostname: strings.Repeat("x", int(r.GetResponseSize()))}, err
}

func (s *till) EmptyCall(context.Context, *testpb.Empty) (*testpb.Empty, error) {
	s.calls.Add(1)
	return new(testpb.Empty), nil
}

func account(ctx context.Context) string { return firstValue(ctx, "account") }

// open starts the server and its client.
func (s *till) open(t *testing.T, options ...grpc.DialOption) *till {
	p, takeover := profilertest.New(t)
	s.master.Store(p)
	s.takeover = takeover
	intercept := func(ctx context.Context, r any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		return Deliver(s.master.Load().Workflow("orders"), Options{Caller: account})(ctx, r, info, next)
	}

	server := grpc.NewServer(grpc.UnaryInterceptor(intercept))
	testpb.RegisterTestServiceServer(server, s)
	listener := bufconn.Listen(1 << 16)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return listener.Dial() }))
	conn := must(grpc.NewClient("passthrough:///till", options...))
	t.Cleanup(func() { _ = conn.Close() })
	s.client = testpb.NewTestServiceClient(conn)
	return s
}

func keyed(ctx context.Context, caller, key string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "account", caller, "idempotency-key", key)
}

// order sends the same call each time.
func (s *till) order(ctx context.Context, options ...grpc.CallOption) (receipt string, _ error) {
	reply, err := s.client.UnaryCall(keyed(ctx, "ann", "o-17"), new(testpb.SimpleRequest), options...)
	return reply.GetUsername(), err
}

func (s *till) wantFirstReceipt(t *testing.T) {
	t.Helper()
	if receipt, err := s.order(t.Context()); receipt != "r-1" {
		t.Errorf("answer = %q, %v, want the first receipt", receipt, err)
	}
}

func wantCode(t *testing.T, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("error = %v, want the code %v", err, want)
	}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func TestDeliverAnswersAcrossTakeovers(t *testing.T) {
	s := new(till).open(t)
	for _, c := range []struct {
		name, caller, key string
		size              int32
		want              string
	}{
		{"first call", "ann", "a", 1, "OK r-1 []"},
		{"repetition", "ann", "a", 1, "OK r-1 [true]"},
		{"reused key", "ann", "a", 2, "InvalidArgument  []"},
		{"other caller", "bob", "a", 1, "OK r-2 []"},
		{"unknown caller", "", "a", 1, "Unauthenticated  []"},
		{"no key", "ann", "", 1, "InvalidArgument  []"},
		{"long key", "ann", strings.Repeat("k", 256), 1, "InvalidArgument  []"},
		{"large reply", "ann", "b", 100_000, "OK r-3 []"},
		{"its repetition", "ann", "b", 100_000, "AlreadyExists  [true]"},
	} {
		var trailer metadata.MD
		request := &testpb.SimpleRequest{ResponseSize: c.size}
		reply, err := s.client.UnaryCall(keyed(t.Context(), c.caller, c.key), request, grpc.Trailer(&trailer))
		got := fmt.Sprintf("%v %s %v", status.Code(err), reply.GetUsername(), trailer["idempotent-replayed"])
		wantEqual(t, c.name, got, c.want)
		s.master.Store(s.takeover())
	}
}

func TestAnswerThatHidesAFailedEffectIsSentAndNotStored(t *testing.T) {
	for _, code := range []codes.Code{codes.OK, codes.FailedPrecondition} {
		s := new(till)
		s.after = func(ctx context.Context) error {
			_, _ = profiler.Effect(ctx, "ship", "", func(context.Context, string) (int, error) {
				return 0, context.DeadlineExceeded
			})
			return status.Error(code, "the method hides its error")
		}

		s.open(t)
		for range 2 {
			_, err := s.order(t.Context())
			wantCode(t, err, code)
		}
		wantEqual(t, "calls", s.calls.Load(), 2)
		wantEqual(t, "charges", s.charges.Load(), 1)
	}
}

func TestDeliverWithAnEmptyReply(t *testing.T) {
	s := new(till).open(t)
	for _, key := range []string{"", "", "o-17", "o-17"} {
		_, err := s.client.EmptyCall(keyed(t.Context(), "ann", key), new(testpb.Empty))
		wantCode(t, err, codes.OK)
	}
	wantEqual(t, "calls", s.calls.Load(), 3)

	_, err := s.order(t.Context()) // Only the method differs.
	wantCode(t, err, codes.InvalidArgument)
}

func TestDeliverStoresOnlyFinalErrors(t *testing.T) {
	rejections := []codes.Code{
		codes.InvalidArgument, codes.NotFound, codes.AlreadyExists,
		codes.PermissionDenied, codes.FailedPrecondition, codes.OutOfRange,
	}
	for code := codes.Canceled; code <= codes.Unauthenticated; code++ {
		t.Run(code.String(), func(t *testing.T) {
			answer := must(status.New(code, "no").WithDetails(&errdetails.ErrorInfo{Reason: "SOLD_OUT"})).Err()
			fail := func(context.Context) error { return answer }
			for s, isFinal := range map[*till]bool{
				{before: answer}:                     false,
				{after: fail}:                        slices.Contains(rejections, code),
				{before: profiler.Permanent(answer)}: true,
			} {
				var header metadata.MD
				_, first := s.open(t).order(t.Context(), grpc.Header(&header))
				_, again := s.order(t.Context())
				if !errors.Is(first, answer) || !errors.Is(again, answer) {
					t.Errorf("errors = %v, then %v, want %v with its details", first, again, answer)
				}
				wantEqual(t, "the method is skipped", s.calls.Load() == 1, isFinal)
				wantEqual(t, "the header is sent", len(header["till"]) == 1, isFinal)
			}
		})
	}
}

func TestRepetitionsWaitForACallThatHasTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(till).open(t)
		s.after = func(ctx context.Context) error {
			time.Sleep(3 * time.Second)
			return errors.Join(ctx.Err(), grpc.SetTrailer(ctx, metadata.Pairs("till", "1")))
		}

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.order(short)
		wantCode(t, err, codes.DeadlineExceeded)

		var repetitions sync.WaitGroup
		for range 20 {
			repetitions.Go(func() { s.wantFirstReceipt(t) })
		}
		repetitions.Wait()
		wantEqual(t, "calls", s.calls.Load(), 1)
	})
}

func TestRetryPolicyOutlastsASlowTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(till).open(t, grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "retryPolicy": {
			"maxAttempts": 5, "initialBackoff": "0.1s", "maxBackoff": "0.1s", "backoffMultiplier": 1,
			"retryableStatusCodes": ["UNAVAILABLE"]}}]}`))
		s.after = func(context.Context) error {
			if s.calls.Load() == 1 {
				next := s.takeover()
				time.AfterFunc(12*time.Second, func() { s.master.Store(next) })
			}
			return nil
		}

		began := time.Now()
		_, err := s.order(t.Context())
		wantCode(t, err, codes.OK)
		wantEqual(t, "duration", time.Since(began), (1+2+4+8)*time.Second)
	})
}

func TestRejectionWaitsForItsUndo(t *testing.T) {
	s := new(till).open(t)
	s.after = func(ctx context.Context) error {
		_ = profiler.Undo(ctx, "refund", "", func(context.Context, string) error {
			if s.calls.Load() == 1 {
				return errors.New("the bank is down")
			}
			return nil
		})
		return status.Error(codes.NotFound, "sold out")
	}

	for _, want := range []codes.Code{codes.Unavailable, codes.NotFound, codes.NotFound} {
		_, err := s.order(t.Context())
		wantCode(t, err, want)
	}
	wantEqual(t, "calls", s.calls.Load(), 2)
}

// The method ignores the error of Each. Its reply counts after a rejected part, but not while a part is open.
func TestReplyWaitsForItsParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(till).open(t)
		s.after = func(ctx context.Context) error {
			items := func(yield func(int, error) bool) { yield(1, nil) }
			_ = profiler.Each(ctx, "ship", items, 1, func(context.Context, string, int) error {
				if s.calls.Load() == 1 {
					return errors.New("the carrier is down")
				}
				return profiler.Permanent(errors.New("too heavy"))
			})
			return nil
		}

		_, err := s.order(t.Context())
		wantCode(t, err, codes.Unavailable)
		s.wantFirstReceipt(t)
		s.wantFirstReceipt(t)
		wantEqual(t, "calls", s.calls.Load(), 2)
	})
}

func TestReplayWithoutABodyIsAnError(t *testing.T) {
	for _, c := range []struct {
		stored *adapter.Reply
		isDone bool
		want   codes.Code
	}{
		{&adapter.Reply{Status: 0}, true, codes.AlreadyExists},
		{&adapter.Reply{Status: 5}, false, codes.NotFound},
		{nil, true, codes.AlreadyExists},
		{nil, false, codes.FailedPrecondition},
	} {
		repetition := call{outcome: adapter.Outcome{Stored: c.stored}}
		_, err := repetition.replay(t.Context(), c.isDone)
		wantCode(t, err, c.want)
	}
}

func TestReplyOfARenamedTypeKeepsItsBytes(t *testing.T) {
	body := must(proto.Marshal(&anypb.Any{TypeUrl: "type.googleapis.com/shop.Former", Value: []byte("\n\x03r-1")}))
	wantEqual(t, "reply", string(must(proto.Marshal(unpack(body)))), "\n\x03r-1")
}

var registerCatalogue = sync.OnceFunc(func() {
	var file descriptorpb.FileDescriptorProto
	must(0, prototext.Unmarshal([]byte(`name: "catalogue.proto" message_type {name: "Item"} service {name: "Catalogue"
		method {name: "Get" input_type: "Item" output_type: "Item" options {idempotency_level: NO_SIDE_EFFECTS}}
		method {name: "Put" input_type: "Item" output_type: "Item" options {idempotency_level: IDEMPOTENT}}}`), &file))
	must(0, protoregistry.GlobalFiles.RegisterFile(must(protodesc.NewFile(&file, nil))))
})

func TestReadsAreNeverReplayed(t *testing.T) {
	registerCatalogue()
	p, _ := profilertest.New(t)
	intercept := Deliver(p.Workflow("orders"), oneKey)

	wants := map[string]int{"/grpc.health.v1.Health/Check": 2, "/Catalogue/Get": 2, "/Catalogue/Put": 1}
	for method, want := range wants {
		calls := 0
		count := func(context.Context, any) (any, error) {
			calls++
			return new(emptypb.Empty), nil
		}
		for range 2 {
			must(intercept(t.Context(), document, &grpc.UnaryServerInfo{FullMethod: method}, count))
		}
		wantEqual(t, "calls of "+method, calls, want)
	}
}

func TestDeliverChecksItsArguments(t *testing.T) {
	p, _ := profilertest.New(t)
	for want, start := range map[string]func(){
		"Options.Caller is required": func() { Deliver(p.Workflow("orders"), Options{}) },
		"needs a workflow":           func() { Deliver(nil, oneKey) },
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("panic = %s, want %q", got, want)
				}
			}()
			start()
		})
	}
}
