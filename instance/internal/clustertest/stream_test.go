package clustertest

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"

	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

// queueingHost is a host on which no write to a stream waits. A slave writes its acks under a mutex, and simulated time
// stands still while a goroutine waits for a mutex. So a write that waited for the end of a pause would never end.
type queueingHost struct{ *cachetest.Host }

// Unthrottled keeps the cache from pausing a put, for the same reason.
func (queueingHost) Unthrottled() {}

func (h queueingHost) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, err := h.Host.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return &queueingConn{Conn: conn}, nil
}

type queueingConn struct {
	net.Conn

	mu    sync.Mutex // guards the fields below
	queue [][]byte   // A goroutine runs flush while the queue is not empty.
}

func (c *queueingConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, bytes.Clone(p))
	if len(c.queue) == 1 {
		go c.flush(c.queue[0])
	}
	return len(p), nil
}

// flush writes the queue, whose first element is next. After an error the reader finds the stream closed.
func (c *queueingConn) flush(next []byte) {
	for next != nil {
		if _, err := c.Conn.Write(next); err != nil {
			_ = c.Conn.Close()
		}

		c.mu.Lock()
		c.queue = c.queue[1:]
		next = nil
		if len(c.queue) > 0 {
			next = c.queue[0]
		}
		c.mu.Unlock()
	}
}
