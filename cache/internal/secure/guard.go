package secure

import (
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// These limits keep idle connections from locking out real peers. At most MaxUnauthenticated incoming connections may
// be in the handshake or carry gossip at once. At the limit, a new connection replaces the oldest one, or is refused if
// all are younger than minHandshakeTime.
const (
	HandshakeTimeout   = 2 * time.Second        // how long the other end may take for each of its first messages
	minHandshakeTime   = 100 * time.Millisecond // enough for a handshake on a busy machine
	MaxUnauthenticated = 256                    // enough for a stream and gossip from each of 100 instances
)

// Errors of [Guard.Track].
var (
	ErrCrowded = errors.New("cache: too many connections at once")
	ErrClosed  = cachetypes.ErrClosed
)

// Guard authenticates the peer at the other end of each stream, and keeps a list of the open connections so that it
// can close them. It is safe for concurrent use.
type Guard struct {
	cert tls.Certificate
	keys atomic.Pointer[Keys]

	mu     sync.Mutex // guards the fields below, and Conn.authenticated
	conns  map[*Conn]struct{}
	closed bool
}

// NewGuard creates a guard that uses the given keys. If there are none, streams are not encrypted.
func NewGuard(cluster string, keys [][32]byte) (g *Guard, err error) {
	g = &Guard{conns: map[*Conn]struct{}{}}
	g.keys.Store(DeriveKeys(cluster, keys))
	if len(keys) > 0 {
		g.cert, err = selfSignedCert()
	}
	return g, err
}

// Keys returns the present keys.
func (g *Guard) Keys() *Keys { return g.keys.Load() }

// SetKeys replaces the keys, and returns the previous ones. It closes the connections that the new keys do not admit.
func (g *Guard) SetKeys(keys *Keys) (previous *Keys) {
	g.mu.Lock()
	defer g.mu.Unlock()

	previous = g.keys.Swap(keys)
	for c := range g.conns {
		if c.authenticated && !g.admits(c) {
			_ = c.Close()
		}
	}
	return previous
}

// admits reports whether the key of a stream is still one of this instance's keys. For an unencrypted stream, it
// reports whether this instance accepts plaintext.
func (g *Guard) admits(c *Conn) bool {
	keys := g.keys.Load()
	if c.tls == nil {
		return keys.AcceptsPlain
	}
	return slices.Contains(keys.stream, c.key)
}

// Track registers a connection, so that other goroutines can close it. It also enforces MaxUnauthenticated, the limit
// on incoming connections that [Guard.Admit] has not admitted.
func (g *Guard) Track(c *Conn) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return ErrClosed
	}

	unauthenticated := 0
	oldest := c
	for o := range g.conns {
		if !o.authenticated && !o.dialled {
			unauthenticated++
			if o.openedAt.Before(oldest.openedAt) {
				oldest = o
			}
		}
	}

	if !c.dialled && unauthenticated >= MaxUnauthenticated {
		if c.openedAt.Sub(oldest.openedAt) < minHandshakeTime {
			return ErrCrowded
		}
		delete(g.conns, oldest)
		_ = oldest.Close()
	}

	g.conns[c] = struct{}{}
	return nil
}

// Admit marks a connection as authenticated. It fails if the key used in the handshake is no longer configured.
func (g *Guard) Admit(c *Conn) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.admits(c) {
		return ErrWrongKey
	}
	c.authenticated = true
	return nil
}

// Forget unregisters a connection. It returns false if the connection was already dropped because too many were open.
func (g *Guard) Forget(c *Conn) (tracked bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, tracked = g.conns[c]
	delete(g.conns, c)
	return tracked
}

// Drop closes and unregisters a connection.
func (g *Guard) Drop(c *Conn) {
	_ = c.Close()
	g.Forget(c)
}

// Disconnect closes all registered connections.
func (g *Guard) Disconnect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.conns {
		_ = c.Close()
	}
}

// Close closes all registered connections, and makes Track refuse new ones.
func (g *Guard) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.Disconnect()
}
