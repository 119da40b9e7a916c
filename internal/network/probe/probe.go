// Package probe has the datagrams by which `interlok-ha doctor` examines the instances of a cluster, and by which they
// examine the doctor's machine in return. Start with [Reach], [Ask] and [Responder]. No datagram changes anything.
//
//	 0   4  "ILHP"
//	 4   1  kind: p = ping, P = its answer, q = query, Q = its answer, K = other key, L = not listed
//	 5  11  random bytes, which the answer repeats
//	16   n  only q and Q: JSON
//	     32 only q and Q: HMAC-SHA256 of all before it, with a key derived from the cluster's
//
// See PROTOCOL.md §1.6. Only Q is longer than what it answers, and only configured peers with the key receive it.
package probe

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/network/source"
)

const (
	magic      = "ILHP"
	headerSize = 16
	maxSize    = 2048

	kindPing, kindPong          = 'p', 'P'
	kindQuery, kindReport       = 'q', 'Q'
	kindOtherKey, kindNotListed = 'K', 'L'

	// reachTime is how long a port may be silent before it counts as blocked.
	reachTime = 5 * time.Second
	// pingEvery is short because Linux refuses only one datagram a second from each host, and the heartbeats of
	// that host compete for the refusal.
	pingEvery  = 20 * time.Millisecond
	queryEvery = 400 * time.Millisecond
)

// Outcome is what became of an attempt to reach a port.
type Outcome string

// The values of [Outcome].
const (
	Answered Outcome = "answered" // something listens
	Refused  Outcome = "refused"  // the host reports that nothing listens, so no firewall is in the way
	Silent   Outcome = "silent"   // a firewall drops the packets, or the host is off or has no route
)

// Ports has the outcome for each port of an instance. Those of the cache are empty if its port is not known.
type Ports struct {
	Heartbeat Outcome `json:"heartbeat"`
	CacheTCP  Outcome `json:"cacheTcp,omitempty"`
	CacheUDP  Outcome `json:"cacheUdp,omitempty"`
}

func newHeader(kind byte) []byte {
	b := append([]byte(magic), make([]byte, headerSize-len(magic))...)
	b[len(magic)] = kind
	_, _ = rand.Read(b[len(magic)+1:]) // never fails
	return b
}

// kindOf returns the kind of a datagram, or 0 if it does not belong to this package.
func kindOf(b []byte) byte {
	if len(b) < headerSize || string(b[:len(magic)]) != magic {
		return 0
	}
	return b[len(magic)]
}

// answerTo returns the header of an answer to the datagram b.
func answerTo(b []byte, kind byte) []byte {
	answer := bytes.Clone(b[:headerSize])
	answer[len(magic)] = kind
	return answer
}

// Pong returns the answer to a ping, or nil if the datagram is none.
func Pong(b []byte) []byte {
	if len(b) != headerSize || kindOf(b) != kindPing {
		return nil
	}
	return answerTo(b, kindPong)
}

// Reach tries the ports of an instance, all at once, and leaves out an address whose port is 0. It sends from
// free ports, so that a firewall does not mistake its packets for answers to that instance's heartbeats. own is the
// address by which the peers know this machine, or zero; see [source.Dial].
func Reach(ctx context.Context, own netip.Addr, heartbeat, cache netip.AddrPort) (p Ports) {
	ctx, cancel := context.WithTimeout(ctx, reachTime)
	defer cancel()

	ping := func(to netip.AddrPort) Outcome {
		_, err := exchange(ctx, own, to, newHeader(kindPing), pingEvery)
		return outcomeOf(err)
	}

	var wg sync.WaitGroup
	if heartbeat.Port() != 0 {
		wg.Go(func() { p.Heartbeat = ping(heartbeat) })
	}
	if cache.Port() != 0 {
		wg.Go(func() { p.CacheUDP = ping(cache) })
		conn, err := source.Dial(ctx, net.Dialer{}, "tcp", own, cache)
		p.CacheTCP = outcomeOf(err)
		if err == nil {
			_ = conn.Close()
		}
	}
	wg.Wait()
	return p
}

func outcomeOf(err error) Outcome {
	switch {
	case err == nil:
		return Answered
	case errors.Is(err, syscall.ECONNREFUSED):
		return Refused
	}
	return Silent
}

// exchange sends a datagram again and again until it is answered or refused, or until ctx ends.
func exchange(ctx context.Context, own netip.Addr, to netip.AddrPort, b []byte, resend time.Duration) ([]byte, error) {
	conn, err := source.Dial(ctx, net.Dialer{}, "udp", own, to)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	buf := make([]byte, maxSize)
	for ctx.Err() == nil {
		if _, err := conn.Write(b); err != nil {
			return nil, err
		}

		_ = conn.SetReadDeadline(time.Now().Add(resend)) // this fails only if the socket is closed
		n, err := conn.Read(buf)
		if timeout, ok := errors.AsType[net.Error](err); err != nil && (!ok || !timeout.Timeout()) {
			return nil, err
		}
		if kind := kindOf(buf[:n]); kind != 0 && bytes.HasPrefix(buf, answerTo(b, kind)) {
			return buf[:n], nil
		}
	}
	return nil, ctx.Err()
}
