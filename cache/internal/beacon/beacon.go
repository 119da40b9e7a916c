// Package beacon announces an instance's replication address in multicast datagrams. With these beacons, the instances
// on one network segment find each other without a list of peers.
package beacon

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

// header begins a beacon. The fields by offset and size:
//
//	 0  4  "ILHB"
//	 4  1  version, 1
//	 5  1  id of the key; 0: not signed
//	 6  2  length of the datagram
//	 8  8  cluster tag
//	16 16  instance
//	32 16  address, IPv4 as ::ffff:a.b.c.d
//	48  2  port
//	50  …  any further bytes, which the receiver ignores
//	 …  16 if signed: the first half of the HMAC-SHA-256 of all preceding bytes
//
// Numbers are big endian. A beacon is only a hint: the receiver dials the address, and authenticates the
// peer on that connection. So a replayed beacon costs only one dial.
type header struct {
	Magic        [4]byte
	Version, Key uint8
	Size         uint16
	Tag          [8]byte
	Instance     [16]byte
	IP           [16]byte
	Port         uint16
}

const (
	version    = 1
	headerSize = 50
	macSize    = 16
	firstPause = 250 * time.Millisecond // the pause after the first beacon; it doubles up to maxPause
	maxPause   = 5 * time.Second
	retryPause = 10 * time.Second // the pause before the next try after a socket error
)

var (
	magic        = [4]byte{'I', 'L', 'H', 'B'}
	errNotBeacon = errors.New("not a beacon")
	errCluster   = errors.New("a beacon of another cluster")
)

// Conn has the methods of mcast.Conn that the beacon uses.
type Conn interface {
	Multicast(b []byte) error
	Run(ctx context.Context, fn func(b []byte, from netip.AddrPort, multicast bool)) error
	Close() error
}

// Beacon sends this instance's beacons, and receives those of its peers. All fields are required.
type Beacon struct {
	Tag      [8]byte // identifies the cluster
	Instance [16]byte
	Addr     func() netip.AddrPort // returns the address to announce
	Keys     func() *secure.Keys   // returns the present keys
	Open     func() (Conn, error)  // joins the multicast group

	OnPeer   func(netip.AddrPort)           // receives the address in a peer's beacon
	OnReject func(from net.Addr, why error) // is called for a beacon that is damaged or wrongly signed

	Log  zerolog.Logger
	Warn func(subject string) *zerolog.Event // begins a warning about a subject, or returns nil to suppress it
}

// Run sends and receives beacons until ctx ends. If there is no network, it tries again later.
func (b *Beacon) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if err := b.runOnce(ctx); ctx.Err() == nil {
			b.Warn("beacon").Err(err).
				Msg("Cache beacon has no network, so this cache cannot announce itself by multicast; trying again")
			timing.Sleep(ctx, timing.Jitter(retryPause))
		}
	}
}

// runOnce joins the multicast group, and sends and receives beacons until the socket fails or ctx ends.
func (b *Beacon) runOnce(ctx context.Context) error {
	conn, err := b.Open()
	if err != nil {
		return err
	}
	defer conn.Close()

	var sending sync.WaitGroup
	defer sending.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sending.Go(func() { b.send(ctx, conn) })

	return conn.Run(ctx, func(d []byte, from netip.AddrPort, _ bool) { b.handle(d, from) })
}

// send multicasts beacons until ctx ends. The pauses grow, and vary at random by a fifth.
func (b *Beacon) send(ctx context.Context, conn Conn) {
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		if err := conn.Multicast(b.datagram()); err != nil && ctx.Err() == nil {
			b.Log.Debug().Err(err).Msg("Cache beacon was not sent")
		}
		timing.Sleep(ctx, pause*4/5+rand.N(pause*2/5))
	}
}

// handle passes the address in a peer's beacon to OnPeer, or reports why the beacon is rejected.
func (b *Beacon) handle(d []byte, from netip.AddrPort) {
	id, addr, err := b.parse(d)
	if errors.Is(err, errNotBeacon) || errors.Is(err, errCluster) {
		return // Other clusters and programs may use the same multicast group.
	}
	if err != nil {
		b.OnReject(net.UDPAddrFromAddrPort(from), err)
		return
	}

	if id != b.Instance {
		b.OnPeer(addr)
	}
}

// keyID returns the number by which the receiver of a beacon finds the key that has signed it.
func keyID(key []byte) byte {
	sum := sha256.Sum256(key)
	return sum[0] | 1 // 0 means that a beacon is not signed
}

// datagram returns this instance's beacon.
func (b *Beacon) datagram() []byte {
	at := b.Addr()
	keys := b.Keys()
	h := header{
		Magic:    magic,
		Version:  version,
		Size:     headerSize,
		Tag:      b.Tag,
		Instance: b.Instance,
		IP:       at.Addr().As16(),
		Port:     at.Port(),
	}
	if !keys.SendsPlain {
		h.Key = keyID(keys.Beacon[0])
		h.Size = headerSize + macSize
	}

	d, _ := binary.Append(nil, binary.BigEndian, h) // cannot fail, because h has a fixed size
	if !keys.SendsPlain {
		d = append(d, secure.Sum(keys.Beacon[0], d)[:macSize]...)
	}
	return d
}

// parse decodes and checks a beacon.
func (b *Beacon) parse(d []byte) (id [16]byte, addr netip.AddrPort, err error) {
	var h header
	if _, err := binary.Decode(d, binary.BigEndian, &h); err != nil || h.Magic != magic || h.Version != version {
		return id, addr, errNotBeacon
	}

	if int(h.Size) != len(d) {
		return id, addr, frame.ErrMalformed
	}
	if h.Tag != b.Tag {
		return id, addr, errCluster
	}

	keys := b.Keys()
	needsSignature := h.Key != 0 || !keys.AcceptsPlain
	if needsSignature && !isSignedWith(d, h.Key, keys.Beacon) {
		return id, addr, secure.ErrWrongKey
	}

	return h.Instance, netip.AddrPortFrom(netip.AddrFrom16(h.IP).Unmap(), h.Port), nil
}

// isSignedWith reports whether the beacon d is signed with one of the keys. id is the key's id from its header.
func isSignedWith(d []byte, id byte, keys [][]byte) bool {
	end := len(d) - macSize
	return end >= headerSize && slices.ContainsFunc(keys, func(k []byte) bool {
		return keyID(k) == id && hmac.Equal(secure.Sum(k, d[:end])[:macSize], d[end:])
	})
}
