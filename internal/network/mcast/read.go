package mcast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

const (
	// readSize is the size of the read buffer in bytes. It is greater than any valid packet, because a
	// packet that is too long could otherwise be cut to a valid length.
	readSize = 2048
	// maxFails is how many reads in a row may fail, with a pause after each, before the socket counts as
	// broken. A read can fail for a moment, for example when the network interface goes down.
	maxFails = 20
	pause    = 50 * time.Millisecond
)

// busyAt is the threshold for batching reads: an average of more than this many valid packets must arrive in
// each interval of length Config.Rest.
const busyAt = 2

// past is a read deadline that has passed, which ends a blocked read at once.
var past = time.Unix(1, 0)

// Run receives packets from all sockets until ctx is cancelled, and then returns nil. It calls fn for
// each packet. multicast is true for a packet to the group. b is valid only during the call. Two
// goroutines for each interface call fn. Run returns an error when no interface works any more.
func (c *Conn) Run(ctx context.Context, fn func(b []byte, from netip.AddrPort, multicast bool)) error {
	all, ctx := errgroup.WithContext(ctx)
	for _, l := range c.links {
		all.Go(func() (err error) {
			for err == nil && ctx.Err() == nil {
				err = c.serve(ctx, l, fn)
			}
			return err
		})
	}
	return all.Wait()
}

// Intercept passes each unicast packet to first before the callback of [Conn.Run] receives it. first returns true
// if it has used the packet, and may answer it then or later. Call Intercept before Run.
func (c *Conn) Intercept(first func(b []byte, from netip.Addr, answer func([]byte)) bool) {
	c.first = first
}

func (c *Conn) intercepted(s *sockets, fn func([]byte, netip.AddrPort, bool)) func([]byte, netip.AddrPort, bool) {
	if c.first == nil {
		return fn
	}
	return func(b []byte, from netip.AddrPort, multicast bool) {
		if multicast || !c.first(b, from.Addr(), func(answer []byte) { _ = s.send(answer, from) }) {
			fn(b, from, multicast)
		}
	}
}

// serve receives packets on one network interface, and reopens its sockets when necessary. Run calls it in a
// loop. The failure of an interface is returned as an error only if no other interface works.
func (c *Conn) serve(ctx context.Context, l *link, fn func(b []byte, from netip.AddrPort, multicast bool)) error {
	s := l.now.Load()
	if s == nil {
		var claimed <-chan struct{}
		if l.forPeers { // it may be needed as soon as the link of the group has moved
			claimed = c.claimed
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(c.every):
		case <-claimed:
		}
		_ = c.open(l) // if this fails, the next call of serve tries again
		return nil
	}

	to, err := c.receive(ctx, l, s, fn)
	switch {
	case ctx.Err() != nil:
		return nil
	case l.forPeers:
		taken := !l.now.CompareAndSwap(s, nil) // by the link of the group
		_ = s.close()
		if errors.Is(err, net.ErrClosed) && !taken {
			return err
		}
		_ = c.open(l) // if this fails, the next call of serve tries again
		return nil
	case err == nil:
		return c.move(ctx, l, s, to)
	}

	for other := range c.live {
		if other != s {
			l.now.Store(nil)
			_ = s.close()
			l.cfg.Log.Warn().Err(err).Str("interface", l.cfg.Interface).Msg("A network interface has failed; trying again")
			return nil
		}
	}
	return err
}

// receive reads packets until ctx ends or the interface's address or route changes. After such a change it
// returns the interface on which to reopen the sockets.
func (c *Conn) receive(ctx context.Context, l *link, s *sockets, fn func(b []byte, from netip.AddrPort, multicast bool)) (to Interface, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, conn := range s.all() {
		if err := conn.SetReadDeadline(time.Time{}); err != nil {
			return to, fmt.Errorf("cannot receive heartbeats: %w", err)
		}
	}

	reading, ctx := errgroup.WithContext(ctx)
	for _, conn := range s.all() {
		reading.Go(func() error { return s.read(ctx, conn, conn == s.group, c.intercepted(s, fn)) })
	}
	if l.forPeers {
		c.watchForPeers(ctx, l, s)
	} else {
		to = c.watch(ctx, l, s)
	}

	cancel()
	for _, conn := range s.all() {
		_ = conn.SetReadDeadline(past) // this fails only if the socket is closed, which also ends a blocked read
	}
	return to, reading.Wait()
}

func (c *sockets) read(ctx context.Context, conn *net.UDPConn, multicast bool, fn func([]byte, netip.AddrPort, bool)) error {
	buf := make([]byte, readSize)
	fails := 0
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		switch {
		case ctx.Err() != nil:
			return nil
		case tooLong(err):
			n = len(buf)
		case err != nil:
			fails++
			if fails >= maxFails || errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("cannot receive heartbeats on %v: %w", conn.LocalAddr(), err)
			}
			timing.Sleep(ctx, pause)
			continue
		}

		fails = 0
		fn(buf[:n], from, multicast)
		if multicast && c.rest.shouldPause(time.Now(), n) && !c.more() {
			c.rest.bytesSincePause = 0
			timing.Sleep(ctx, c.rest.every)
		}
	}
}

// rest saves CPU time at high packet rates by pausing the reader of the multicast socket. Packets queue up in
// the kernel meanwhile, and one wakeup reads them all. There are no pauses if the socket's buffer could
// overflow.
type rest struct {
	every time.Duration // length of a pause, as in Config.Rest
	most  int           // how many bytes of the socket's buffer may fill during a pause
	since time.Time     // when the present measurement of the packet rate began
	// validPackets counts the valid packets since the current measurement of the packet rate began. Invalid packets
	// never cause reads to be batched.
	validPackets    atomic.Int32
	windowBytes     int  // bytes of the socket's buffer that all packets of the present measurement needed
	bytesSincePause int  // bytes of the socket's buffer that the packets since the last pause needed
	busy            bool // whether pauses are allowed, according to the last measurement
}

const (
	// pausesPerWindow sets the window for measuring the packet rate, which is pausesPerWindow × Config.Rest.
	pausesPerWindow = 20
	// perPacket is the kernel's overhead for each packet in the socket's buffer, in bytes. perLong is the
	// assumed size of an oversized packet, whose real length is unknown.
	perPacket = 1280
	perLong   = 64 << 10
)

// Wanted records that a received packet was valid. The Conn batches its reads when valid packets arrive at a
// high rate; see Config.Rest.
func (c *Conn) Wanted() {
	for s := range c.live {
		s.rest.validPackets.Add(1)
	}
}

// shouldPause counts a received packet towards the packet rate, and reports whether the rate is high enough
// to pause and read in batches.
func (r *rest) shouldPause(now time.Time, size int) bool {
	if r.every == 0 {
		return false
	}

	size += perPacket
	if size >= readSize+perPacket {
		size = perLong
	}
	r.windowBytes += size
	r.bytesSincePause += size

	// The last decision stands until the window ends, unless the buffer fills too fast.
	window := pausesPerWindow * r.every
	elapsed := now.Sub(r.since)
	isFull := r.busy && r.bytesSincePause > r.most
	if !isFull && elapsed < window {
		return r.busy
	}

	packets := r.validPackets.Swap(0)
	isFrequent := packets > pausesPerWindow*busyAt && elapsed < 2*window
	fitsBuffer := !isFull && r.windowBytes <= pausesPerWindow*r.most
	r.busy = isFrequent && fitsBuffer

	r.since = now
	r.windowBytes = 0
	return r.busy
}
