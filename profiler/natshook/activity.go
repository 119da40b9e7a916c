package natshook

import (
	"net"
	"sync/atomic"
	"time"
)

// This file distinguishes a slow link from a dead server. On both, writes block and pings go unanswered, because a ping
// waits behind all that the program has published. But only on a slow link do the waiting bytes advance.

// activity records the server's latest sign of life. Its methods are safe for concurrent use.
type activity struct {
	latest atomic.Pointer[time.Time]
}

func newActivity() *activity {
	a := new(activity)
	a.note()
	return a
}

// note records a sign of life.
func (a *activity) note() { a.latest.Store(new(time.Now())) }

// silence returns the time since the latest sign of life.
func (a *activity) silence() time.Duration { return time.Since(*a.latest.Load()) }

// sendQueue is the kernel's view of what a socket sends. It is zero if the kernel does not provide one.
type sendQueue struct {
	// acknowledged counts the bytes that the peer has received.
	acknowledged uint64
	// hasBacklog says that further bytes are waiting to be sent.
	hasBacklog bool
}

// hasAdvancedSince reports whether the peer is working off a backlog. Acknowledgements without a backlog prove nothing,
// because the kernel of a frozen server sends them too, until its buffer is full.
func (q sendQueue) hasAdvancedSince(earlier sendQueue) bool {
	return earlier.hasBacklog && q.hasBacklog && q.acknowledged > earlier.acknowledged
}

// withoutTLS returns the socket that carries an encrypted connection, and any other connection as it is.
func withoutTLS(socket net.Conn) net.Conn {
	if encrypted, ok := socket.(interface{ NetConn() net.Conn }); ok {
		return encrypted.NetConn()
	}
	return socket
}
