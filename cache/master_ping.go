package cache

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// A ping brings a slave the commit point and an echo, lets it catch up, and keeps its stream open. Only the last is
// needed in an idle cluster, so pings are rare there. See PROTOCOL.md §10.4.

// idlePingInterval is the time between two pings that only keep a stream open, and compare the copies.
const idlePingInterval = time.Second

// pingInterval returns how soon the master pings a slave that may have something to learn from a ping.
func (c *core) pingInterval() time.Duration {
	if c.rule.somePutsWait {
		return c.cfg.SocketTimeout / 4
	}
	return max(c.cfg.SocketTimeout/4, idlePingInterval)
}

// provesByNotice reports whether the notice of a master's death shows which slaves were in sync, in place of the echo.
func (c *core) provesByNotice() bool { return c.cfg.NoteList != nil && !c.rule.needsQuorum }

// needsNoFurtherPing reports whether another ping would bring the slave nothing new. That is so if all records are
// committed, and the slave has no use for a fresh echo; see surelyInSyncUntil. During a pause, a slave needs frames to
// send its next batch of diverged entries.
func (f *follower) needsNoFurtherPing() bool {
	r := f.sourceCopy
	isSettled := (f.inSync || f.NoCopy) && r.knownCommitPoint == r.log.Last()
	usesEcho := !f.needsNoEcho && slices.Contains(r.inSync, f.Instance)
	return isSettled && !usesEcho && f.cache.pauses.open == 0
}

// schedulePing sets the time of the next ping, after a frame of the given kind. The caller holds f.sendMu.
func (f *follower) schedulePing(sent frame.Kind) {
	interval := f.cache.pingInterval()
	if f.pingsRarely {
		interval = max(interval, idlePingInterval)
	}
	if sent == frame.Ping {
		interval = timing.UntilTick(interval)
	}
	f.ping.Reset(interval)
}
