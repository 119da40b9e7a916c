package cache

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// rejectLog counts and logs refused connections. So that attackers cannot fill the disk, it logs each cause
// and address once a minute, and at most maxWarned lines a minute. It is safe for concurrent use.
type rejectLog struct {
	log     zerolog.Logger
	reasons []rejectReason

	mu     *sync.Mutex            // the cache's mutex, which guards the fields below and the counters
	since  time.Time              // start of the present minute
	logged map[rejectKey]struct{} // causes and addresses that were logged in the present minute, and are not logged again
}

type rejectReason struct {
	err   error
	count *uint64
	text  string
}

type rejectKey struct {
	count *uint64 // the counter of a refusal; nil for a warning about something else
	what  string  // subject of a warning; empty for a refusal
	from  netip.Addr
}

const (
	warnEvery = time.Minute
	maxWarned = 64
)

func newRejectLog(log zerolog.Logger, mu *sync.Mutex, n *Counters) *rejectLog {
	return &rejectLog{log: log, mu: mu, logged: make(map[rejectKey]struct{}, maxWarned), reasons: []rejectReason{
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
		{errVersion, &n.RefusedMalformed, "Refused a stream of an unknown version; do all instances run the same release?"},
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
		if l.allows(rejectKey{count: known.count, from: addr.Addr().Unmap()}) {
			l.log.Warn().Err(err).Stringer("from", from).Msg(known.text)
		}
		return
	}
}

// warn returns a zerolog event for a warning, at most once a minute for each subject. Otherwise it returns
// nil, which zerolog treats as a no-op.
func (l *rejectLog) warn(what string) *zerolog.Event {
	if !l.allows(rejectKey{what: what}) {
		return nil
	}
	return l.log.Warn()
}

// allows reports whether the rate limit permits a log line for k. If k is a refusal, it is always counted.
func (l *rejectLog) allows(k rejectKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k.count != nil {
		*k.count++
	}
	if now := time.Now(); now.Sub(l.since) >= warnEvery {
		clear(l.logged)
		l.since = now
	}
	if _, again := l.logged[k]; again || len(l.logged) >= maxWarned {
		return false
	}
	l.logged[k] = struct{}{}
	return true
}
