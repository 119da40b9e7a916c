package frameworks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// This file runs the server and the client of Connect around httphook.Middleware.

type text = wrapperspb.StringValue

// plan is what a method does.
type plan struct {
	skipsEffect bool
	// replies are sent before err is returned. A unary method sends the first, unless it fails.
	replies []string
	err     error
}

// connectShop is a service with a unary and a streaming method, together with a client of one of them.
type connectShop struct {
	t        *testing.T
	handler  http.Handler
	url      string
	http     *http.Client
	protocol connect.ClientOption
	streams  bool
	order    *structpb.Struct

	plan           atomic.Pointer[plan]
	calls, charges atomic.Int64
}

func newConnectShop(t *testing.T, protocol connect.ClientOption, streams bool) *connectShop {
	s := &connectShop{t: t, protocol: protocol, streams: streams}
	s.order = &structpb.Struct{Fields: map[string]*structpb.Value{"item": structpb.NewStringValue("kettle")}}

	mux := http.NewServeMux()
	mux.Handle("/shop.Shop/Order", connect.NewUnaryHandlerSimple("/shop.Shop/Order", s.unary))
	mux.Handle("/shop.Shop/Track", connect.NewServerStreamHandlerSimple("/shop.Shop/Track", s.stream))

	p, _ := profilertest.New(t)
	caller := func(*http.Request) string { return "ann" }
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})
	s.handler = once(mux)

	server := httptest.NewUnstartedServer(s.handler)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)

	s.url = server.URL
	s.http = server.Client()
	return s
}

// work runs the method's effect, and returns its plan.
func (s *connectShop) work(ctx context.Context) *plan {
	s.calls.Add(1)
	p := s.plan.Load()
	if p.skipsEffect {
		return p
	}

	// A number as the result could be a position, and an unfinished request would then have to keep its order.
	charge := func(context.Context, string) (string, error) { return fmt.Sprint("receipt-", s.charges.Add(1)), nil }
	if _, err := profiler.Effect(ctx, "charge", "", charge); err != nil {
		s.t.Errorf("the effect has failed: %v", err)
	}
	return p
}

func (s *connectShop) unary(ctx context.Context, _ *structpb.Struct) (*text, error) {
	p := s.work(ctx)
	if p.err != nil {
		return nil, p.err
	}
	return wrapperspb.String(strings.Join(p.replies, "")), nil
}

func (s *connectShop) stream(ctx context.Context, _ *structpb.Struct, out *connect.ServerStream[text]) error {
	p := s.work(ctx)
	for _, reply := range p.replies {
		if err := out.Send(wrapperspb.String(reply)); err != nil {
			return err
		}
	}
	return p.err
}

// call sends the same order as always, and returns its joined replies.
func (s *connectShop) call(p plan, options ...connect.ClientOption) (string, error) {
	s.plan.Store(&p)
	request := connect.NewRequest(s.order)
	request.Header().Set("Idempotency-Key", "o-17")
	options = append(options, s.protocol)

	if !s.streams {
		client := connect.NewClient[structpb.Struct, text](s.http, s.url+"/shop.Shop/Order", options...)
		response, err := client.CallUnary(s.t.Context(), request)
		if err != nil {
			return "", err
		}
		return response.Msg.GetValue(), nil
	}

	client := connect.NewClient[structpb.Struct, text](s.http, s.url+"/shop.Shop/Track", options...)
	stream, err := client.CallServerStream(s.t.Context(), request)
	if err != nil {
		return "", err
	}
	defer stream.Close()

	var replies strings.Builder
	for stream.Receive() {
		replies.WriteString(stream.Msg().GetValue())
	}
	return replies.String(), stream.Err()
}

func (s *connectShop) wantReply(p plan, want string, options ...connect.ClientOption) {
	s.t.Helper()
	if got, err := s.call(p, options...); got != want || err != nil {
		s.t.Errorf("the call returns %.40q, %v, want %.40q", got, err, want)
	}
}

func (s *connectShop) wantCode(p plan, want connect.Code, options ...connect.ClientOption) error {
	s.t.Helper()
	_, err := s.call(p, options...)
	if err == nil || connect.CodeOf(err) != want {
		s.t.Fatalf("the call returns the error %v, want %v", err, want)
	}
	return err
}

func (s *connectShop) wantCalls(want int64) {
	s.t.Helper()
	if calls, charges := s.calls.Load(), s.charges.Load(); calls != want || charges != 1 {
		s.t.Errorf("the method has run %d times with %d charges, want %d times with 1", calls, charges, want)
	}
}

// inEachProtocol runs a test with both methods in the three protocols. isPlain says that the call is a unary one in
// Connect's own protocol, for which the rules of HTTP apply.
func inEachProtocol(t *testing.T, test func(s *connectShop, isPlain bool)) {
	for name, protocol := range map[string]connect.ClientOption{
		"Connect":  connect.WithClientOptions(),
		"gRPC":     connect.WithGRPC(),
		"gRPC-Web": connect.WithGRPCWeb(),
	} {
		t.Run(name+" unary", func(t *testing.T) { test(newConnectShop(t, protocol, false), name == "Connect") })
		t.Run(name+" stream", func(t *testing.T) { test(newConnectShop(t, protocol, true), false) })
	}
}

func failure(code connect.Code) *connect.Error {
	return connect.NewError(code, errors.New("no pianos, 100 % sure"))
}

var (
	succeeds = plan{replies: []string{"receipt"}}
	noGzip   = connect.WithAcceptCompression("gzip", nil, nil)
)

func TestConnectCallThatFailedRunsAgain(t *testing.T) {
	for name, option := range map[string]connect.ClientOption{"gzip": connect.WithClientOptions(), "plain": noGzip} {
		t.Run(name, func(t *testing.T) {
			inEachProtocol(t, func(s *connectShop, _ bool) {
				down := failure(connect.CodeUnavailable)
				_ = s.wantCode(plan{err: down}, connect.CodeUnavailable, option)
				_ = s.wantCode(plan{replies: []string{"half"}, err: down}, connect.CodeUnavailable, option)

				s.wantReply(succeeds, "receipt", option)
				s.wantReply(plan{err: down}, "receipt", option)
				s.wantCalls(3)
			})
		})
	}
}

// A client without TLS speaks HTTP/1.1 by default, where only a response in chunks can have trailers.
func TestConnectCallInGRPCHasItsTrailersOverHTTP1(t *testing.T) {
	s := newConnectShop(t, connect.WithGRPC(), true)
	plain := httptest.NewServer(s.handler)
	t.Cleanup(plain.Close)
	s.url, s.http = plain.URL, plain.Client()

	_ = s.wantCode(plan{replies: []string{"half"}, err: failure(connect.CodeUnavailable)}, connect.CodeUnavailable)
	s.wantReply(succeeds, "receipt")
	s.wantReply(plan{}, "receipt")
	s.wantCalls(2)
}

func TestConnectCallWithoutAReplyIsDone(t *testing.T) {
	inEachProtocol(t, func(s *connectShop, _ bool) {
		s.wantReply(plan{}, "")
		s.wantReply(succeeds, "")
		s.wantCalls(1)
	})
}

func TestConnectRejectionIsFinalOnceAnEffectHasBegun(t *testing.T) {
	inEachProtocol(t, func(s *connectShop, _ bool) {
		rejection := failure(connect.CodeFailedPrecondition)
		detail, _ := connect.NewErrorDetail(wrapperspb.String("piano")) // A text can always be encoded.
		rejection.AddDetail(detail)

		_ = s.wantCode(plan{skipsEffect: true, err: rejection}, connect.CodeFailedPrecondition)
		_ = s.wantCode(plan{err: io.ErrUnexpectedEOF}, connect.CodeUnknown)
		first := s.wantCode(plan{skipsEffect: true, err: rejection}, connect.CodeFailedPrecondition)
		again := s.wantCode(succeeds, connect.CodeFailedPrecondition)
		s.wantCalls(3)

		replayed, _ := errors.AsType[*connect.Error](again)
		if again.Error() != first.Error() || len(replayed.Details()) != 1 {
			s.t.Errorf("the repetition gets %v with %d details, want %v with 1", again, len(replayed.Details()), first)
		}
	})
}

func TestConnectCodesFollowTheTableOfGRPC(t *testing.T) {
	final := map[connect.Code]bool{
		connect.CodeInvalidArgument:    true,
		connect.CodeNotFound:           true,
		connect.CodeAlreadyExists:      true,
		connect.CodePermissionDenied:   true,
		connect.CodeFailedPrecondition: true,
		connect.CodeOutOfRange:         true,
	}

	for code := connect.CodeCanceled; code <= connect.CodeUnauthenticated; code++ {
		for _, protocol := range []connect.ClientOption{connect.WithClientOptions(), connect.WithGRPC()} {
			t.Run(code.String(), func(t *testing.T) {
				s := newConnectShop(t, protocol, true)
				_ = s.wantCode(plan{err: failure(code)}, code)
				if final[code] {
					_ = s.wantCode(succeeds, code)
				} else {
					s.wantReply(succeeds, "receipt")
				}
			})
		}
	}
}

func TestConnectReplyThatIsNotStoredGivesAlreadyExists(t *testing.T) {
	inEachProtocol(t, func(s *connectShop, isPlain bool) {
		if isPlain {
			return
		}

		large := strings.Repeat("x", 65<<10)
		s.wantReply(plan{replies: []string{large}}, large, noGzip)
		_ = s.wantCode(succeeds, connect.CodeAlreadyExists, noGzip)
		s.wantCalls(1)
	})
}

func TestConnectReplyThatTheClientCannotReadGivesAlreadyExists(t *testing.T) {
	s := newConnectShop(t, connect.WithGRPC(), true)
	s.wantReply(succeeds, "receipt")
	_ = s.wantCode(succeeds, connect.CodeAlreadyExists, noGzip)

	for _, s.protocol = range []connect.ClientOption{connect.WithGRPCWeb(), connect.WithClientOptions()} {
		_ = s.wantCode(succeeds, connect.CodeAlreadyExists)
	}
	s.wantCalls(1)
}

func TestConnectCallThatWasCanceledRunsAgain(t *testing.T) {
	inEachProtocol(t, func(s *connectShop, _ bool) {
		_ = s.wantCode(plan{err: failure(connect.CodeCanceled)}, connect.CodeCanceled)
		s.wantReply(succeeds, "receipt")
		s.wantCalls(2)
	})
}
