package natshook

import (
	"context"
	"log/slog"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/interlok-ha/interlok-ha/profiler/internal/adapter"
)

// This file disconnects from a dead server to which the program goes on publishing. Once the socket's buffer is full,
// each write holds the lock of the connection for a minute. Every method of the client waits for that lock,
// ForceReconnect too. Only closing the socket ends such a write, and the client then reconnects by itself.

// blockedTimeout is how long the server may show no sign of life before a blocked write is ended. It is longer than
// pingTimeout, because a busy consumer may receive something only at each check. So a part of the silence may have
// passed before the server has stopped.
const blockedTimeout = pingTimeout + adapter.CheckInterval

// endBlockedWrites records the signs of life of the server, and closes the socket whenever the connection is blocked
// after a silence of timeout. It returns when ctx has ended, and the connection is not blocked. socket is the present
// result of [socketToLeave].
func endBlockedWrites(
	ctx context.Context, conn *nats.Conn, socket net.Conn, server *activity, timeout time.Duration, log *slog.Logger,
) {
	interval := timeout / 20
	var received uint64
	var queue sendQueue

	// answer is nil unless a call of socketToLeave is waiting for the lock, which it has done since askedAt.
	var answer chan net.Conn
	var askedAt time.Time
	for answer != nil || ctx.Err() == nil {
		if answer == nil {
			answer = make(chan net.Conn, 1)
			askedAt = time.Now()
			go func(answer chan<- net.Conn) { answer <- socketToLeave(conn) }(answer)
		}

		select {
		case socket = <-answer:
			answer = nil
			if hasSlowWriteSucceeded(time.Since(askedAt), interval, conn.Opts.FlusherTimeout) {
				server.note()
			}
			adapter.Sleep(ctx, interval)
		case <-time.After(interval):
		}

		receivedNow := atomic.LoadUint64(&conn.InMsgs) // Conn.Stats would wait for the lock.
		queueNow := sendQueueOf(withoutTLS(socket))
		if receivedNow != received || queueNow.hasAdvancedSince(queue) {
			server.note()
		}
		received = receivedNow
		queue = queueNow

		isBlocked := answer != nil
		if isBlocked && socket != nil && server.silence() >= timeout {
			log.Warn("natshook: the server does not read, so the client tries another", "server", socket.RemoteAddr())
			_ = socket.Close() // The client may have closed it too.
			socket = nil
		}
	}
}

// hasSlowWriteSucceeded reports whether a wait for the lock shows that a write has blocked, and has ended before its
// timeout. That is the only sign of progress if a custom dialer hides the send queue. The write may have begun an
// interval before the wait, and a second interval allows for late timers.
func hasSlowWriteSucceeded(waited, interval, writeTimeout time.Duration) bool {
	mayHaveTimedOut := writeTimeout > 0 && waited+2*interval >= writeTimeout
	return waited >= interval && !mayHaveTimedOut
}

// socketToLeave returns the socket of a connection that may change to another server, and otherwise nil. It waits for
// the lock of the connection.
//
// The client has no method for its socket, so this reads two private fields. With a version of the client that lacks
// them, the result is nil, and a blocked write lasts until its own timeout.
func socketToLeave(conn *nats.Conn) net.Conn {
	lock := privateField[sync.RWMutex](conn, "mu")
	socket := privateField[net.Conn](conn, "conn")
	if lock == nil || socket == nil || !canChangeServer(&conn.Opts, len(conn.Servers())) {
		return nil
	}

	lock.RLock()
	defer lock.RUnlock()
	return *socket
}

// privateField returns a pointer to a field of conn, or nil if it has no field of that name and type.
func privateField[T any](conn *nats.Conn, name string) *T {
	field := reflect.ValueOf(conn).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer())
}
