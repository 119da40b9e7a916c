package gossip

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/cache/internal/port"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// memberlist does not retry a join, and forgets members that stay unreachable, so a network partition would
// never heal. Gossip therefore keeps retrying three kinds of addresses: configured peers, addresses from
// heartbeats or beacons, and members that disappeared without announcing it.
const (
	minJoinPause       = time.Second      // the pause after the first failed join; it doubles from then on
	maxJoinPause       = 20 * time.Second // the longest pause between two tries; jitter adds up to half of it
	announcedJoinPause = 5 * time.Second  // the longest pause while heartbeats or beacons still name the address
	maxParallelJoins   = 4
	// joinPace, multiplied by the number of known members, is the pause between two joins. Without it, N
	// instances that start together would all join each other and exchange N³ member records. A few joins are
	// enough, because each one transfers the full member list.
	joinPace = 25 * time.Millisecond
	// recheckPause is how often a configured peer is resolved again after a successful join, in case its
	// address has changed or it is no longer a member.
	recheckPause   = 30 * time.Second
	maxTargets     = 256 // maximum number of addresses to join; beyond it, only configured ones are sure to stay
	resolveTimeout = 2 * time.Second
)

// joinTarget is an address that gossip tries to join.
type joinTarget struct {
	configured bool          // the configuration names the address
	lostMember ID            // the member that had this address before it disappeared
	nextTryAt  time.Time     // when to try the address again
	lastPause  time.Duration // the last pause between two tries
	isJoining  bool          // a join is under way

	expectedMember ID // the instance that is known to have this address now; if zero, any instance is accepted
}

// isMetBy reports whether m, a member at the target's address, is the instance that gossip is looking for there, so
// that no join is needed. Any member will do unless a certain one is expected.
func (t *joinTarget) isMetBy(m Member) bool {
	return t.expectedMember == ID{} || t.expectedMember == m.Instance
}

// dialable reports whether an instance can have this address.
func dialable(a netip.AddrPort) bool {
	oneHost := a.Addr().IsValid() && !a.Addr().IsUnspecified() && !a.Addr().IsMulticast()
	return oneHost && a.Port() != 0
}

// Learn schedules an attempt to join a possible peer at address a. It never blocks.
func (g *Gossip) Learn(a netip.AddrPort) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.scheduleJoin(port.Unzoned(a), ID{}, 0)
}

// Expect is like Learn for an instance whose id is known. Unless that instance becomes a member within about a second,
// gossip joins it, even if an earlier process is still listed at its address. This is needed because memberlist
// announces a new member only a few times, and after a rolling restart it sends many of those datagrams to processes
// that have ended.
func (g *Gossip) Expect(id ID, a netip.AddrPort) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a = port.Unzoned(a)
	if !dialable(a) || a == g.cfg.Port.Addr() || g.members[id].gossipAddr == a {
		return
	}

	t := g.addTarget(a, ID{}, 0, timing.Jitter(minJoinPause))
	t.expectedMember = id
	t.lastPause = 0
}

// Seeks reports whether gossip tries to join the address a.
func (g *Gossip) Seeks(a netip.AddrPort) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.targets[a.String()] != nil
}

// scheduleJoin schedules an attempt to join address a after the given delay. It skips the address of a
// current member. An attempt that is already scheduled is brought forward, to at most announcedJoinPause from now.
func (g *Gossip) scheduleJoin(a netip.AddrPort, lost ID, after time.Duration) {
	if !dialable(a) || a == g.cfg.Port.Addr() || g.hasMemberAt(a) {
		return
	}
	g.addTarget(a, lost, after, announcedJoinPause)
}

// addTarget returns the target for address a, and creates it if necessary. A new one is due after the given delay, and
// an existing one within atMost. If there are maxTargets already, one that is not configured makes room.
func (g *Gossip) addTarget(a netip.AddrPort, lost ID, after, atMost time.Duration) *joinTarget {
	now := time.Now()
	name := a.String()
	if t := g.targets[name]; t != nil {
		if soon := now.Add(atMost); t.nextTryAt.After(soon) {
			t.nextTryAt = soon
		}
	} else {
		for old, t := range g.targets {
			if len(g.targets) < maxTargets {
				break
			}
			if !t.configured {
				delete(g.targets, old)
			}
		}
		g.targets[name] = &joinTarget{lostMember: lost, nextTryAt: now.Add(after)}
	}

	notify(g.joinDue)
	return g.targets[name]
}

// hasMemberAt reports whether a member has this address.
func (g *Gossip) hasMemberAt(a netip.AddrPort) bool {
	for _, m := range g.members {
		if m.gossipAddr == a {
			return true
		}
	}
	return false
}

// noteJoined removes an address from the join targets after a successful join. A configured peer stays a target,
// and is tried again after recheckPause.
func (g *Gossip) noteJoined(name string) {
	if t := g.targets[name]; t != nil && t.configured {
		t.expectedMember = ID{}
		t.lastPause = 0
		t.nextTryAt = time.Now().Add(timing.Jitter(recheckPause))
	} else {
		delete(g.targets, name)
	}
}

// runJoinLoop keeps trying to join each known peer, with a pause between the attempts, until ctx ends.
func (g *Gossip) runJoinLoop(ctx context.Context, m *memberlist.Memberlist) {
	var joins errgroup.Group
	defer func() { _ = joins.Wait() }() // no join returns an error
	joins.SetLimit(maxParallelJoins)

	for ctx.Err() == nil {
		name, pause := g.nextTarget()
		if name == "" {
			timing.SleepOrWake(ctx, g.joinDue, pause)
			continue
		}

		joins.Go(func() error {
			g.join(ctx, m, name)
			return nil
		})

		if known := len(g.Members()); known > 0 {
			timing.Sleep(ctx, timing.Jitter(time.Duration(known)*joinPace))
		}
	}
}

// nextTarget returns an address that is due to be joined, and marks it as busy. If there is none, it returns
// the time until the next one is due.
func (g *Gossip) nextTarget() (name string, pause time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	pause = maxJoinPause
	for name, t := range g.targets {
		if t.isJoining {
			continue
		}

		left := time.Until(t.nextTryAt)
		if left <= 0 {
			t.isJoining = true
			return name, 0
		}
		pause = min(pause, left)
	}
	return "", pause
}

// join resolves name (host:port) and tries to join each resulting address that is not a member yet. After a
// failure, it doubles the pause before the next try.
func (g *Gossip) join(ctx context.Context, m *memberlist.Memberlist, name string) {
	addrs, err := resolve(ctx, name)
	if err != nil {
		g.cfg.Warn("resolve "+name).Err(err).Str("peer", name).Msg("Cache peer has no address; trying again")
	}

	for _, a := range addrs {
		if !g.needsJoin(name, a) || ctx.Err() != nil {
			continue
		}
		if _, joinErr := m.Join([]string{a.String()}); joinErr != nil {
			err = joinErr
			if ctx.Err() == nil {
				g.cfg.Log.Debug().Err(err).Stringer("peer", a).Msg("Cache peer cannot be joined; trying again")
			}
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if t := g.targets[name]; t != nil {
		t.isJoining = false
		t.lastPause = min(max(minJoinPause, 2*t.lastPause), maxJoinPause)
		t.nextTryAt = time.Now().Add(timing.Jitter(t.lastPause))
	}

	if err == nil {
		g.noteJoined(name)
	}
	notify(g.joinDue)
}

// needsJoin reports whether gossip still has to join the address a, to which the target with the given name resolves.
func (g *Gossip) needsJoin(name string, a netip.AddrPort) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.targets[name]

	for _, m := range g.members {
		if m.gossipAddr == a && (t == nil || t.isMetBy(m)) {
			return false
		}
	}

	return a != g.cfg.Port.Addr()
}

// resolve returns the addresses of a peer, which is given as host:port.
func resolve(ctx context.Context, peer string) (addrs []netip.AddrPort, err error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()

	host, service, err := net.SplitHostPort(peer)
	if err != nil {
		return nil, err
	}
	number, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		addrs = append(addrs, port.Unzoned(netip.AddrPortFrom(ip, uint16(number))))
	}
	return addrs, err
}
