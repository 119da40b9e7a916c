package grpc

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/internal/delivery/deliverytest"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// deserted is the stream of a call whose client has gone away.
type deserted struct {
	grpc.ServerStream
	ctx context.Context
}

func (s deserted) Context() context.Context { return s.ctx }
func (deserted) SendMsg(any) error          { return status.Error(codes.Canceled, "context canceled") }

func incoming(t *testing.T, id string) context.Context {
	return metadata.NewIncomingContext(t.Context(), metadata.Pairs(Key, id))
}

// servers are the two interceptors, each as a function that serves one call.
var servers = map[string]func(context.Context, *profiler.Step, func(context.Context) error) error{
	"unary": func(ctx context.Context, step *profiler.Step, work func(context.Context) error) error {
		handler := func(ctx context.Context, _ any) (any, error) { return nil, work(ctx) }
		_, err := UnaryServer(step, nil)(ctx, nil, &grpc.UnaryServerInfo{}, handler)
		return err
	},
	"stream": func(ctx context.Context, step *profiler.Step, work func(context.Context) error) error {
		handler := func(_ any, ss grpc.ServerStream) error { return work(ss.Context()) }
		return StreamServer(step, nil)(nil, deserted{ctx: ctx}, &grpc.StreamServerInfo{}, handler)
	},
}

func TestRefusedFenceIsUnavailable(t *testing.T) {
	p := profilertest.Listen(t, &profilertest.Ear{Shut: profilertest.ErrShut})
	plain, fenced := p.Workflow("orders"), p.Workflow("orders", profiler.Fence())
	nothing := func(context.Context) error { return nil }
	ship := func(ctx context.Context) error { return p.Producer("ship", profiler.Fence()).Do(ctx, "", nothing) }
	for _, tt := range []struct {
		name string
		step *profiler.Step
		work func(context.Context) error
		want codes.Code
	}{
		{"of the workflow", fenced, nothing, codes.Unavailable},
		{"of a producer", plain, ship, codes.Unavailable},
		{"wrapped", plain, func(ctx context.Context) error {
			return fmt.Errorf("ship: %w", ship(ctx))
		}, codes.Unavailable},
		{"with the handler's own status", plain, func(ctx context.Context) error {
			return status.Error(codes.Aborted, ship(ctx).Error())
		}, codes.Aborted},
		{"another error", plain, func(context.Context) error { return errors.New("sold out") }, codes.Unknown},
	} {
		for kind, serve := range servers {
			err := serve(incoming(t, "m1"), tt.step, tt.work)
			if status.Code(err) != tt.want {
				t.Errorf("%s, %s: got %v, want %v", tt.name, kind, err, tt.want)
			}
			if tt.want == codes.Unavailable && !errors.Is(err, profilertest.ErrShut) {
				t.Errorf("%s, %s: an outer interceptor cannot find the cause in %v", tt.name, kind, err)
			}
		}
	}
}

func TestOnlyADuplicateUnderWayHasRetryInfo(t *testing.T) {
	hasRetryInfo := func(err error) bool {
		details := status.Convert(err).Details()
		if status.Code(err) != codes.AlreadyExists || len(details) > 1 {
			t.Errorf("got %v with %v", err, details)
		}
		return len(details) == 1 && details[0].(*errdetails.RetryInfo).GetRetryDelay().AsDuration() > 0
	}
	for kind, serve := range servers {
		step := profilertest.Listen(t, &profilertest.Ear{Done: "done"}).Workflow("orders", profiler.Once())
		underWay := serve(incoming(t, "new"), step, func(context.Context) error {
			return serve(incoming(t, "new"), step, nil)
		})
		if done := serve(incoming(t, "done"), step, nil); !hasRetryInfo(underWay) || hasRetryInfo(done) {
			t.Errorf("%s: under way is %v, and done is %v", kind, status.Convert(underWay), status.Convert(done))
		}
	}
}

// SendAndClose fails if the client has left. The work is done then, but not if more answers were to follow.
func TestOnlyAnswerThatNobodyReceives(t *testing.T) {
	var e profilertest.Ear
	p := profilertest.Listen(t, &e)
	serve := StreamServer(p.Workflow("orders"), nil)
	for _, more := range []bool{false, true} {
		info := &grpc.StreamServerInfo{IsClientStream: true, IsServerStream: more}
		ctx, cancel := context.WithCancel(incoming(t, "m1"))
		err := serve(nil, deserted{ctx: ctx}, info, func(_ any, ss grpc.ServerStream) error {
			cancel()
			return ss.SendMsg(nil)
		})
		if status.Code(err) != codes.Canceled {
			t.Errorf("got %v", err)
		}
	}
	profilertest.Equal(t, profilertest.Heard(t, p, &e),
		"m1 orders completed", "m1 orders failed: rpc error: code = Canceled desc = context canceled")
}

func TestUnavailableIfMastershipEndsBeforeTheCommit(t *testing.T) {
	for kind, serve := range servers {
		var p *profiler.Profiler
		p, plugin := deliverytest.Listen(t, func() error {
			if p.Stats().Open > 0 {
				t.Error("the commit does not include the end")
			}
			return deliverytest.ErrDeposed
		})
		for _, id := range []string{"new", "done"} {
			err := serve(incoming(t, id), p.Workflow("orders", profiler.Once()), func(context.Context) error {
				return nil
			})
			if status.Code(err) != codes.Unavailable || !plugin.Declared("new").Repeats {
				t.Errorf("%s, %s: got %v, and declared %+v", kind, id, err, plugin.Declared("new"))
			}
		}
	}
}
