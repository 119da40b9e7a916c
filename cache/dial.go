package cache

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// session represents an outgoing connection to a peer, with the results of its handshake.
type session struct {
	conn  *secure.Conn
	r     *frame.Reader
	addr  netip.AddrPort
	asked hello
	at    time.Time // when the hello was sent
	w     welcome
	took  time.Duration // round-trip time
}

// dial connects to a peer and performs the handshake. The timeout applies to each phase of the handshake. If
// the peer is dead and its helper process answers in its place, the error is a secure.DeadError.
func (c *Cache) dial(ctx context.Context, addr netip.AddrPort, m mode, reign Reign, wait time.Duration) (*session, error) {
	began := time.Now()
	raw, err := c.connect(ctx, addr)
	connected := time.Since(began)
	if err != nil {
		return nil, err // the error names the address already
	}
	s := &session{conn: secure.NewConn(raw, true), addr: addr, asked: c.hello(m, reign)}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if err := c.handshake(s, wait); err != nil {
		c.guard.Drop(s.conn)
		return nil, fmt.Errorf("%v: %w", addr, err)
	}
	s.took = max(1, min(connected, time.Since(s.at))) // connecting takes a round trip too, and the kernel answers it even if the other process is busy
	return s, nil
}

// handshake performs the client's side of the handshake. It sets up TLS if that is configured, sends the hello
// frame, and reads the peer's welcome frame.
func (c *Cache) handshake(s *session, wait time.Duration) error {
	if err := c.guard.Track(s.conn); err != nil {
		return err
	}
	_ = s.conn.SetDeadline(time.Now().Add(wait))
	if err := c.guard.Client(s.conn); err != nil {
		return err
	}
	if err := c.guard.Admit(s.conn); err != nil {
		return err
	}
	s.at = time.Now()
	_ = s.conn.SetDeadline(s.at.Add(wait))
	if _, err := s.conn.Write(append([]byte(streamMagic), frame.New(frame.Hello, s.asked.marshal())...)); err != nil {
		return err
	}
	s.r = frame.NewReader(s.conn, maxWelcome)
	kind, body, err := s.r.Next()
	switch {
	case err != nil:
		return err
	case kind == frame.Refuse && len(body) > 0:
		return fmt.Errorf("refused: %w", refusals[min(int(body[0]), len(refusals)-1)])
	case kind != frame.Welcome:
		return fmt.Errorf("%w: expected a welcome, but received a frame of kind %d", errMalformed, kind)
	}
	if err := s.w.unmarshal(body); err != nil {
		return err
	}
	s.r.Limit = maxFrame
	return s.conn.SetDeadline(time.Time{})
}

// connect opens a connection to another instance's cache. If that fails, it tries the address that
// Config.Detour returns.
func (c *Cache) connect(ctx context.Context, addr netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if c.cfg.Detour == nil {
		return c.cfg.Network.Dial(ctx, addr)
	}
	first, cancel := context.WithTimeout(ctx, dialTimeout/2)
	defer cancel()
	conn, err := c.cfg.Network.Dial(first, addr)
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	if other := c.cfg.Detour(addr); other.IsValid() && other != addr {
		if conn, err := c.cfg.Network.Dial(ctx, other); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// Ask sends a request to all known peers. Each peer replies with the result of its Config.Answer callback.
// The replies arrive in any order, and the channel is closed after the last one. Peers that run an older
// release do not reply.
func (c *Cache) Ask(ctx context.Context) <-chan []byte {
	members := c.gossip.Members()
	answers := make(chan []byte, len(members))
	var asked sync.WaitGroup
	for _, m := range members {
		asked.Go(func() {
			s, err := c.dial(ctx, m.Addr, modeAsk, Reign{}, dialTimeout)
			if err != nil {
				return
			}
			defer c.guard.Drop(s.conn)
			_ = s.conn.SetDeadline(time.Now().Add(dialTimeout))
			if kind, body, err := s.r.Next(); err == nil && kind == frame.Answer {
				answers <- body
			}
		})
	}
	go func() {
		asked.Wait()
		close(answers)
	}()
	return answers
}
