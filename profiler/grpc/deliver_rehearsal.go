package grpc

import (
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
)

// In a rehearsal the method runs several times for one call. Each run gets a request of its own, which it may change,
// and only the metadata of the last run reaches the client.

// invoke calls the method.
func (c *call) invoke(ctx context.Context, isRehearsed bool) (reply any, _ error) {
	if !isRehearsed {
		return c.handler(c.header.hold(ctx), c.request)
	}

	c.header = new(heldHeader)
	if stream := grpc.ServerTransportStreamFromContext(ctx); stream != nil {
		c.trailer = &heldTrailer{ServerTransportStream: stream}
		ctx = grpc.NewContextWithServerTransportStream(ctx, c.trailer)
	}
	return c.handler(c.header.hold(ctx), cloneRequest(c.request))
}

// cloneRequest returns a deep copy of a message of Protocol Buffers, with the same type.
func cloneRequest(request any) any {
	if m, ok := request.(proto.Message); ok {
		return proto.Clone(m)
	}
	return protoadapt.MessageV1Of(proto.Clone(messageOf(request)))
}

// heldTrailer keeps the trailer of one run back.
type heldTrailer struct {
	grpc.ServerTransportStream

	// mu guards trailer.
	mu      sync.Mutex
	trailer metadata.MD
}

func (h *heldTrailer) SetTrailer(md metadata.MD) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trailer = metadata.Join(h.trailer, md)
	return nil
}

// release passes the trailer on to the call. Outside a rehearsal h is nil, and nothing was held.
func (h *heldTrailer) release() {
	if h == nil {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	_ = h.ServerTransportStream.SetTrailer(h.trailer) // An error means that the caller has gone away.
}
