package port

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// minFailingTime is how long the dials to an address have to fail before its port counts as closed.
	minFailingTime = 10 * time.Second
	// failureLifetime is how long a failure counts if no further dial follows.
	failureLifetime = 5 * time.Minute
)

// Dialer opens the connections to other caches, and remembers the addresses that it cannot connect to. It sends no
// probes of its own, and its results do not depend on the peer's process, because the kernel accepts the connections.
// It is safe for concurrent use.
type Dialer struct {
	dial func(context.Context, netip.AddrPort) (net.Conn, error)

	mu       sync.Mutex // guards failures
	failures map[netip.AddrPort]failureSeries
}

// failureSeries has the times of the first and the last of a series of failed dials.
type failureSeries struct{ first, last time.Time }

// NewDialer returns a Dialer that connects with dial.
func NewDialer(dial func(context.Context, netip.AddrPort) (net.Conn, error)) *Dialer {
	return &Dialer{dial: dial, failures: map[netip.AddrPort]failureSeries{}}
}

// Dial opens a connection.
func (d *Dialer) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, err := d.dial(ctx, to)
	if err == nil {
		d.Forget(to)
	} else if !errors.Is(ctx.Err(), context.Canceled) {
		d.noteFailure(Unzoned(to))
	}
	return conn, err
}

// noteFailure records a failed dial, and forgets the addresses whose last failure is too old.
func (d *Dialer) noteFailure(to netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.failures, func(_ netip.AddrPort, f failureSeries) bool {
		return time.Since(f.last) > failureLifetime
	})

	f, known := d.failures[to]
	f.last = time.Now()
	if !known {
		f.first = f.last
	}
	d.failures[to] = f
}

// Forget discards the failures at an address, for example because its machine was down and has returned.
func (d *Dialer) Forget(addr netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.failures, Unzoned(addr))
}

// KeepsFailing reports whether all recent dials to an address have failed, over at least minFailingTime.
func (d *Dialer) KeepsFailing(addr netip.AddrPort) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.failures[Unzoned(addr)]
	return f.last.Sub(f.first) >= minFailingTime && time.Since(f.last) <= failureLifetime
}
