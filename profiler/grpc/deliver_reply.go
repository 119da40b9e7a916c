package grpc

import (
	"cmp"
	"context"
	"errors"
	"sync"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// This file stores a final answer, and sends it again. The head has the code. The body is a google.protobuf.Any with
// the reply, or with a google.rpc.Status unless the code is OK. So even an empty reply has a body, and cannot be
// confused with one that was dropped.

// statusError returns a method's error with the status that the client gets, or nil for nil.
func statusError(err error) error {
	if err == nil {
		return nil
	}

	// gRPC would put the code into the text of a status that is wrapped, even if only by profiler.Permanent.
	if inner := errors.Unwrap(err); inner != nil && inner.Error() == err.Error() {
		if status.Code(inner) == status.Code(err) {
			return shownError{err, statusOf(inner)}
		}
	}
	return shownError{err, statusOf(err)}
}

// statusOf converts an error as gRPC's server does, but never to OK.
func statusOf(err error) *status.Status {
	if s, ok := status.FromError(err); ok && s.Code() != codes.OK {
		return s
	}
	return status.FromContextError(err)
}

// shownError is a method's error, which outer interceptors can still inspect, together with its status.
type shownError struct {
	error
	status *status.Status
}

func (e shownError) Unwrap() error              { return e.error }
func (e shownError) GRPCStatus() *status.Status { return e.status }

// storedReply returns the method's answer as it is stored. It has no body if the answer cannot be marshalled.
func (c *call) storedReply() adapter.Reply {
	answer := messageOf(c.reply)
	if c.err != nil {
		answer = status.Convert(c.err).Proto()
	}

	stored := adapter.Reply{Status: int(status.Code(c.err))}
	if packed, err := anypb.New(answer); err == nil {
		stored.Body, _ = proto.Marshal(packed) // An Any from anypb.New is valid.
	}
	return stored
}

// replay returns the stored answer of a call that is done, or else has failed for good. Without the body it returns an
// error, because a client would take an empty reply for a real one.
func (c *call) replay(ctx context.Context, isDone bool) (any, error) {
	stored := cmp.Or(c.outcome.Stored, new(adapter.Reply))

	setTrailer(ctx, "idempotent-replayed", "true")
	code := codes.Code(stored.Status)
	answer := unpack(stored.Body)
	if answer != nil && code == codes.OK {
		return answer, nil
	}
	if failure, ok := answer.(*spb.Status); ok {
		return nil, status.ErrorProto(failure)
	}

	setTrailer(ctx, "idempotent-replayed-body", "omitted")
	if isDone {
		return nil, status.Error(codes.AlreadyExists, "the call has succeeded before, but its reply is not stored")
	}
	if code == codes.OK {
		code = codes.FailedPrecondition
	}
	return nil, status.Error(code, "the call with this key has failed for good")
}

// unpack returns the message in the body of a stored reply, or nil if there is none.
func unpack(body []byte) proto.Message {
	var packed anypb.Any
	if err := proto.Unmarshal(body, &packed); err != nil || packed.GetTypeUrl() == "" {
		return nil
	}
	if m, err := packed.UnmarshalNew(); err == nil {
		return m
	}

	// The type is not registered, or has been renamed. As unknown fields, the same bytes still reach the client.
	raw := new(emptypb.Empty)
	raw.ProtoReflect().SetUnknown(packed.GetValue())
	return raw
}

func setTrailer(ctx context.Context, name, value string) {
	_ = grpc.SetTrailer(ctx, metadata.Pairs(name, value)) // An error means that the caller has gone away.
}

// heldHeader keeps the method's header back until its answer is final, because gRPC never retries a call that has
// received a header.
type heldHeader struct {
	grpc.ServerTransportStream

	// mu guards header.
	mu     sync.Mutex
	header metadata.MD
}

// hold returns the context in which the method's header goes to h.
func (h *heldHeader) hold(ctx context.Context) context.Context {
	h.ServerTransportStream = grpc.ServerTransportStreamFromContext(ctx)
	if h.ServerTransportStream == nil {
		return ctx
	}
	return grpc.NewContextWithServerTransportStream(ctx, h)
}

func (h *heldHeader) SendHeader(md metadata.MD) error { return h.SetHeader(md) }

func (h *heldHeader) SetHeader(md metadata.MD) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.header = metadata.Join(h.header, md)
	return nil
}

// SetTrailer hides that the caller has gone away, because the method has to go on all the same.
func (h *heldHeader) SetTrailer(md metadata.MD) error {
	_ = h.ServerTransportStream.SetTrailer(md)
	return nil
}

// release passes the header on to the call in ctx.
func (h *heldHeader) release(ctx context.Context) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_ = grpc.SetHeader(ctx, h.header) // An error means that the caller has gone away.
}
