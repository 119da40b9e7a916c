package shop

import (
	"context"
	"encoding/gob"
	"net"
	"net/rpc"
	"strings"
	"sync"
	"time"
)

// takeTimeout is how long a Take request waits for an order before the server sends an empty reply.
const takeTimeout = 200 * time.Millisecond

// Services configures Serve. One socket can serve a source, a sink or both.
type Services struct {
	Source *Source
	Sink   *Sink
	// Latency delays the sink's answer to each write. The write itself takes effect at once.
	Latency time.Duration
	// These callbacks are optional, and run on the goroutine that serves the request. Attached is called when
	// a master registers with the source, and can reject it by returning an error. Left is called when a
	// master signs off. Wrote is called after each write to the sink, whose answer waits for it.
	Attached func(Attachment) error
	Left     func(Attachment)
	Wrote    func(Write)
}

// Listen listens on a Unix socket if addr contains a slash or a backslash, and otherwise on a TCP address.
func Listen(addr string) (net.Listener, error) { return net.Listen(network(addr), addr) }

func network(addr string) string {
	if strings.ContainsAny(addr, `/\`) {
		return "unix"
	}
	return "tcp"
}

// Serve accepts connections on l and answers their calls until ctx ends. It returns when all
// calls have ended.
func Serve(ctx context.Context, l net.Listener, s Services) error {
	var wg sync.WaitGroup
	defer wg.Wait()

	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()

	for {
		c, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}

		wg.Go(func() {
			stop := context.AfterFunc(ctx, func() { _ = c.Close() })
			defer stop()
			s.answer(ctx, c)
		})
	}
}

// answer serves one connection with the protocol of net/rpc. It avoids rpc.Server, which looks methods up by
// reflection: the linker would then keep every exported method of the program in the binary.
func (s Services) answer(ctx context.Context, c net.Conn) {
	defer func() { _ = c.Close() }()
	var running sync.WaitGroup
	defer running.Wait()

	var mu sync.Mutex // guards out
	in := gob.NewDecoder(c)
	out := gob.NewEncoder(c)

	calls := map[string]call{}
	if d := (&sourceDesk{ctx, s}); s.Source != nil {
		calls["Source.Attach"] = callOf(d.Attach)
		calls["Source.Leave"] = callOf(d.Leave)
		calls["Source.Take"] = callOf(d.Take)
		calls["Source.Ack"] = callOf(d.Ack)
	}
	if d := (&sinkDesk{ctx, s}); s.Sink != nil {
		calls["Sink.See"] = callOf(d.See)
		calls["Sink.Write"] = callOf(d.Write)
	}

	for {
		var r rpc.Request
		if in.Decode(&r) != nil || calls[r.ServiceMethod] == nil {
			return
		}

		run, err := calls[r.ServiceMethod](in)
		if err != nil {
			return
		}

		running.Go(func() {
			reply, err := run()
			head := rpc.Response{ServiceMethod: r.ServiceMethod, Seq: r.Seq}
			if err != nil {
				head.Error = err.Error()
			}

			mu.Lock()
			defer mu.Unlock()
			if out.Encode(head) != nil || out.Encode(reply) != nil {
				_ = c.Close() // the client is gone
			}
		})
	}
}

// A call is the handler of one RPC method. It decodes the request's argument, and returns a function that
// runs the method.
type call func(in *gob.Decoder) (run func() (reply any, err error), err error)

func callOf[A, R any](method func(A, *R) error) call {
	return func(in *gob.Decoder) (func() (any, error), error) {
		var arg A
		err := in.Decode(&arg)
		return func() (any, error) {
			reply := new(R)
			return reply, method(arg, reply)
		}, err
	}
}

// sourceDesk implements the RPC methods of the source.
type sourceDesk struct {
	ctx context.Context // ends with the server
	s   Services
}

// Taking is the reply to Take. An outdated token is reported in the field Stale, because net/rpc transmits
// errors only as text.
type Taking struct {
	Order Order
	OK    bool // whether Order is set
	Stale bool
}

// Acking contains the arguments of Ack.
type Acking struct {
	Token  string
	Number int
}

// Attach registers a new master with the source. A master calls it before it fetches orders.
func (d *sourceDesk) Attach(a Attachment, stale *bool) error {
	if _, err := d.s.Source.Attach(a.Token); err != nil {
		*stale = true
		return nil
	}
	if d.s.Attached != nil {
		return d.s.Attached(a)
	}
	return nil
}

// Leave is called by a master that has stopped working.
func (d *sourceDesk) Leave(a Attachment, _ *bool) error {
	if d.s.Left != nil {
		d.s.Left(a)
	}
	return nil
}

// Take returns the next order. It waits at most takeTimeout for one.
func (d *sourceDesk) Take(token string, t *Taking) (err error) {
	ctx, cancel := context.WithTimeout(d.ctx, takeTimeout)
	defer cancel()
	t.Order, t.OK, err = d.s.Source.Take(ctx, token)
	t.Stale = err != nil
	return nil
}

// Ack acknowledges an order, which removes it from the source's queue.
func (d *sourceDesk) Ack(a Acking, stale *bool) error {
	*stale = d.s.Source.Ack(a.Token, a.Number) != nil
	return nil
}

// sinkDesk implements the RPC methods of the sink.
type sinkDesk struct {
	ctx context.Context
	s   Services
}

// See is the RPC wrapper for [Sink.See]. Its reply is true if the fencing token is outdated.
func (d *sinkDesk) See(token string, stale *bool) error {
	*stale = d.s.Sink.See(token) != nil
	return nil
}

// Write passes a request to the sink, and answers after the configured latency.
func (d *sinkDesk) Write(w Write, v *Verdict) error {
	*v = d.s.Sink.Write(w)
	if d.s.Wrote != nil {
		d.s.Wrote(w)
	}
	if d.s.Latency > 0 {
		wait := time.NewTimer(d.s.Latency)
		defer wait.Stop()
		select {
		case <-wait.C:
		case <-d.ctx.Done():
		}
	}
	return nil
}
