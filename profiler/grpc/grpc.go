package grpc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// UnaryClient returns a client interceptor that reports unary calls as the step, usually a Producer. If a
// profiler.Fencer refuses the step, the call is not made, and the caller receives the Fencer's error. If
// step is nil, the interceptor does nothing.
func UnaryClient(step *profiler.Step) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoker grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if step == nil {
			return invoker(ctx, method, req, reply, cc, opts...)
		}
		ctx, id := outgoing(ctx)
		return step.Do(ctx, id, func(ctx context.Context) error {
			return invoker(ctx, method, req, reply, cc, opts...)
		})
	}
}

// StreamClient returns a client interceptor that reports streams in the same way as [UnaryClient]
// reports unary calls.
func StreamClient(step *profiler.Step) grpc.StreamClientInterceptor {
	return func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, streamer grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		if step == nil {
			return streamer(ctx, desc, cc, method, opts...)
		}
		outer := ctx
		ctx, id := outgoing(ctx)
		ctx, span := step.Begin(ctx, id)
		if step.Fenced() && ctx.Err() != nil && outer.Err() == nil { // the caller's context has not ended, so a Fencer has refused the step
			err := context.Cause(ctx)
			span.End(&err)
			return nil, err
		}
		end := func(err error) { span.End(&err) } // may be called several times, because only the first End of a Span counts
		cs, err := streamer(ctx, desc, cc, method, append(slices.Clip(opts), grpc.OnFinish(end))...)
		if err != nil {
			end(err) // gRPC calls end itself, but not if another interceptor has failed
		}
		return cs, err
	}
}

// outgoing copies the id of the message in ctx to the gRPC metadata, unless the metadata already has an id.
// It returns the context for the call and the message id. If ctx has no message, it returns the metadata's
// id.
func outgoing(ctx context.Context) (context.Context, string) {
	md, _ := metadata.FromOutgoingContext(ctx)
	there, id := first(md), profiler.ID(ctx)
	if id != "" && there == "" {
		key := Key
		if strings.Trim(id, " ") != id || strings.ContainsFunc(id, func(c rune) bool { return c < ' ' || c > '~' }) {
			key += "-bin"
		}
		ctx = metadata.AppendToOutgoingContext(ctx, key, id)
	}
	return ctx, cmp.Or(id, there)
}

// Key is the metadata key under which a call contains the id of its message. gRPC allows only printable
// ASCII there. Other ids are sent under Key + "-bin".
const Key = "message-id"

// ID returns the message id in the metadata of a call that a server handles, or "". It ignores the
// request and the method.
func ID(ctx context.Context, _ any, _ string) string {
	md, _ := metadata.FromIncomingContext(ctx)
	return first(md)
}

func first(md metadata.MD) string {
	if v := append(md.Get(Key), md.Get(Key+"-bin")...); len(v) > 0 {
		return v[0]
	}
	return ""
}

// UnaryServer returns a server interceptor that reports each unary call as a run of step, usually a Workflow.
// The handler's context contains the call's message. If step was made with profiler.Once, a duplicate message
// fails with codes.AlreadyExists. If step is nil, the interceptor does nothing.
//
// The function id extracts the message id from a call's context, request and full method name; nil means
// [ID]. If the result is empty, a Workflow generates an id; for other steps, see package profiler.
func UnaryServer(step *profiler.Step, id func(ctx context.Context, request any, method string) string) grpc.UnaryServerInterceptor {
	if id == nil || step == nil { // without a step the id is not used, so do not call the program's own function for it
		id = ID
	}
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
		err = step.Do(ctx, id(ctx, req, info.FullMethod), func(ctx context.Context) error {
			resp, err = handler(ctx, req)
			return err
		})
		return resp, duplicateToStatus(err)
	}
}

// StreamServer returns a server interceptor that reports streams in the same way as [UnaryServer]
// reports unary calls. The function id receives nil as the request, because a stream has no request when
// it begins.
func StreamServer(step *profiler.Step, id func(ctx context.Context, request any, method string) string) grpc.StreamServerInterceptor {
	if id == nil || step == nil { // without a step the id is not used, so do not call the program's own function for it
		id = ID
	}
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		return duplicateToStatus(step.Do(ss.Context(), id(ss.Context(), nil, info.FullMethod), func(ctx context.Context) error {
			return handler(srv, serverStream{ss, ctx})
		}))
	}
}

// duplicateToStatus converts a profiler.DuplicateError to the gRPC status AlreadyExists. It returns other
// errors unchanged.
func duplicateToStatus(err error) error {
	if dup, ok := err.(*profiler.DuplicateError); ok { //nolint:errorlint // a wrapped one is the handler's own error
		return status.Error(codes.AlreadyExists, dup.Error())
	}
	return err
}

type serverStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s serverStream) Context() context.Context { return s.ctx }
