package cache

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// Move makes the cache listen at another address of this host, for example after its address was removed. It keeps the
// entries and the port number. If that port is in use and [Config].Bind names none, it chooses a free one. Open
// connections are closed, and the slaves reconnect. After an error the cache still listens at the old address.
//
// Gossip announces the new address to the peers, and [Cache.Addr] returns it.
func (c Internal) Move(at netip.Addr) error {
	bind := netip.AddrPortFrom(at, c.Addr().Port())

	c.mu.Lock()
	extra := c.extraListeners[at]
	c.mu.Unlock()
	if extra != nil {
		_ = extra.Close()
	}

	l, p, err := c.cfg.Network.Listen(bind)
	if errors.Is(err, syscall.EADDRINUSE) && c.cfg.Bind.Port() == 0 { // a firewall may require a configured port
		l, p, err = c.cfg.Network.Listen(netip.AddrPortFrom(at, 0))
	}
	if err != nil {
		return fmt.Errorf("cache: cannot move to the address %v: %w", bind, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return errors.Join(ErrClosed, l.Close(), p.Close())
	}

	c.port.Replace(l, p)
	c.gossip.Restart()
	c.guard.Disconnect()
	return nil
}

// Advertised returns the address that other instances should dial.
func (c Internal) Advertised() netip.AddrPort { return c.port.Zoned(c.port.Addr()) }

// Advertise replaces [Config].Advertise, and announces the new address by gossip.
func (c Internal) Advertise(at netip.AddrPort) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.port.Advertise(at)
	c.gossip.Restart()
}

// AcceptAt listens on an additional address of this host, with the same port number, so that peers can stay connected
// when one of two networks fails. A peer dials this address if its [Config].Detour callback returns it.
//
// AcceptAt blocks until ctx ends or [Internal.Move] is called with the same address. It returns an error if it
// cannot listen.
func (c Internal) AcceptAt(ctx context.Context, at netip.Addr) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(at, c.Addr().Port()).String())
	if err != nil {
		return fmt.Errorf("cache: cannot accept connections at %v: %w", at, err)
	}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	defer func() { _ = l.Close() }()

	c.mu.Lock()
	c.extraListeners[at] = l
	c.mu.Unlock()

	var wg sync.WaitGroup
	defer wg.Wait()
	return c.port.AcceptOn(ctx, l, func(conn net.Conn) { c.accept(ctx, conn, wg.Go) })
}

// rejectLog counts and logs refused connections. It logs each cause and address once a minute, and at most maxWarnings
// lines a minute, so that attackers cannot fill the disk. It is safe for concurrent use.
type rejectLog struct {
	log     zerolog.Logger
	reasons []rejectReason

	mu          *sync.Mutex            // the cache's mutex, which guards the fields below and the counters
	minuteStart time.Time              // start of the present minute
	logged      map[rejectKey]struct{} // causes and addresses that were logged in the present minute
}

// rejectReason is one cause for refusing a connection, with its counter and its text for the log.
type rejectReason struct {
	err   error
	count *uint64
	text  string
}

// rejectKey identifies the log lines that count as repetitions of each other.
type rejectKey struct {
	count   *uint64 // the counter of a refusal; nil for a warning about something else
	subject string  // subject of a warning; empty for a refusal
	from    netip.Addr
}

const (
	warnInterval = time.Minute // the period for which the rate limit applies
	maxWarnings  = 64          // the most lines that are logged in one warnInterval
)

// newRejectLog returns a rejectLog that counts the refusals in n, under the mutex mu.
func newRejectLog(log zerolog.Logger, mu *sync.Mutex, n *Counters) *rejectLog {
	return &rejectLog{log: log, mu: mu, logged: make(map[rejectKey]struct{}, maxWarnings), reasons: []rejectReason{
		{secure.ErrWrongKey, &n.RefusedKey,
			"Refused a stream: its other end has another key, or is of another cluster; " +
				"compare failover.key and failover.cluster"},
		{secure.ErrNeedsKey, &n.RefusedKey, "Refused a stream in the clear; does its other end have failover.key?"},
		{secure.ErrHasNoKey, &n.RefusedKey,
			"Refused an encrypted stream; one end has failover.key and the other has not"},
		{errCluster, &n.RefusedCluster, "Refused a stream of another cluster"},
		{ErrTooLarge, &n.RefusedTooLarge, "Refused a stream whose message was too long"},
		{os.ErrDeadlineExceeded, &n.RefusedSlow, "Refused a stream whose other end was too slow"},
		{secure.ErrCrowded, &n.RefusedBusy, "Refused a stream: too many came at once"},
		{errBusy, &n.RefusedBusy, "Refused a slave: this instance has as many as it can serve"},
		{errMalformed, &n.RefusedMalformed, "Refused what is not a stream of this protocol"},
		{frame.ErrChecksum, &n.RefusedMalformed, "Refused a stream that is damaged"},
		{errVersion, &n.RefusedMalformed,
			"Refused a stream of an unknown version; do all instances run the same release?"},
	}}
}

// reject counts and logs a refused connection. It ignores errors that are not listed in l.reasons, such as
// that of a broken connection.
func (l *rejectLog) reject(from net.Addr, err error) {
	for _, known := range l.reasons {
		if !errors.Is(err, known.err) {
			continue
		}
		addr, _ := netip.ParseAddrPort(from.String()) // all addresses that cannot be parsed count as one
		if l.allowsLogLine(rejectKey{count: known.count, from: addr.Addr().Unmap()}) {
			l.log.Warn().Err(err).Stringer("from", from).Msg(known.text)
		}
		return
	}
}

// warn returns a zerolog event for a warning, at most once a minute for each subject. Otherwise it returns
// nil, which zerolog treats as a no-op.
func (l *rejectLog) warn(what string) *zerolog.Event {
	if !l.allowsLogLine(rejectKey{subject: what}) {
		return nil
	}
	return l.log.Warn()
}

// allowsLogLine reports whether the rate limit permits a log line for k. If k is a refusal, it is always counted.
func (l *rejectLog) allowsLogLine(k rejectKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k.count != nil {
		*k.count++
	}

	if now := time.Now(); now.Sub(l.minuteStart) >= warnInterval {
		clear(l.logged)
		l.minuteStart = now
	}

	if _, again := l.logged[k]; again || len(l.logged) >= maxWarnings {
		return false
	}
	l.logged[k] = struct{}{}
	return true
}
