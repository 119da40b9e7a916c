package listen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// maxSeen limits the number of senders whose last sequence number is stored to detect replays. It is far
// larger than any cluster, to leave room for instances that have exited. The sender that has been silent
// longest is evicted first.
const maxSeen = 1024

// Conn is a network connection that receives datagrams. [Open] returns one.
type Conn interface {
	// Run calls fn for each datagram until ctx is cancelled, and then returns nil.
	// Several goroutines may call fn. b is valid only during the call.
	Run(ctx context.Context, fn func(b []byte, from netip.AddrPort, multicast bool)) error
}

// memberList is a Conn that knows who belongs to its cluster. Another cluster with the same name, and even the same
// key, may share the multicast group. So a Service ignores the multicast packets of those who are not on the list,
// until a valid packet has come from the same instance by unicast.
type memberList interface {
	// IsMember reports whether p comes from a known member, whatever its address is now.
	IsMember(p *heartbeat.Packet) bool
	// HasAddress reports whether a member is expected at a. That is all there is to judge an unreadable packet by.
	HasAddress(a netip.Addr) bool
}

// Codec decodes a received packet into p, which it overwrites. A Service never calls it from two
// goroutines at once.
type Codec interface {
	Open(b []byte, p *heartbeat.Packet) error
}

// Config has the settings of a Service.
type Config struct {
	Conn  Conn
	Codec Codec                // decodes the packets; only the Service may use it
	Self  heartbeat.InstanceID // this instance, whose own packets are dropped
	// Buffer is how many packets can wait in [Service.Packets]. 0 means 256.
	Buffer int
	// Drop, if not nil, reports whether to drop a packet, as if the network had lost
	// it. It must be fast, and must not keep p.
	Drop func(from netip.AddrPort, p *heartbeat.Packet) bool
	// Taken, if not nil, is called for each valid packet.
	Taken func()
	// CacheAt, if not nil, returns the address at which this instance reaches the cache that a packet announces.
	CacheAt func(from netip.Addr, announced netip.AddrPort) netip.AddrPort
	Log     zerolog.Logger
}

// Received is a valid packet with its sender's address.
type Received struct {
	Packet    *heartbeat.Packet // the receiver of the value may keep and change the packet
	From      netip.AddrPort    // address at which the sender can be reached
	Multicast bool              // whether the packet was sent to the multicast group and not to this instance alone
}

// Service receives packets and passes on the valid ones. Its methods are safe for concurrent use.
type Service struct {
	cfg     Config
	members memberList // nil if everybody in the multicast group may belong to the cluster
	out     chan Received
	counts  [causes]atomic.Uint64
	taken   atomic.Uint64

	mu      sync.Mutex                                   // guards the fields below, because a goroutine for each socket uses them
	scratch heartbeat.Packet                             // reused for each packet, so that a dropped packet costs no allocation
	seen    *simplelru.LRU[heartbeat.InstanceID, uint64] // last sequence number of each instance
	heard   heard
	floods  floods
	warner  warner
}

// New creates a Service. It receives packets while [Service.Run] runs.
func New(cfg Config) (*Service, error) {
	if cfg.Conn == nil || cfg.Codec == nil || cfg.Self.IsZero() || cfg.Buffer < 0 {
		return nil, errors.New("listen: Conn, Codec and Self must be set, and Buffer must not be negative")
	}
	seen, _ := simplelru.NewLRU[heartbeat.InstanceID, uint64](maxSeen, nil) // this fails only if the size is not positive
	members, _ := cfg.Conn.(memberList)
	return &Service{
		cfg: cfg, members: members, out: make(chan Received, cmp.Or(cfg.Buffer, 256)), seen: seen,
		floods: floods{seed: maphash.MakeSeed(), buckets: make([]bucket, 256)},
	}, nil
}

// Run receives packets until ctx is cancelled, and then returns nil. It returns an error if the sockets
// fail.
func (s *Service) Run(ctx context.Context) error {
	if err := s.cfg.Conn.Run(ctx, s.handle); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	return nil
}

// Packets returns the channel with the valid packets, in order of arrival. It is never closed. When the
// channel is full, the oldest packet is dropped, because a reader that was delayed needs the latest
// heartbeats.
func (s *Service) Packets() <-chan Received { return s.out }

// Accepted returns the number of valid packets received, including those that were later dropped because the
// queue was full.
func (s *Service) Accepted() uint64 { return s.taken.Load() }

// handle processes one datagram. If it is dropped for a reason that an operator should know, handle logs
// a warning.
func (s *Service) handle(b []byte, from netip.AddrPort, multicast bool) {
	if c, warn := s.accept(b, from, multicast); warn { // log without holding s.mu, because logging may be slow
		s.cfg.Log.Warn().Stringer("cause", c).Stringer("from", from).Msg(causeInfo[c].warning)
	}
}

// accept validates a packet and queues it for [Service.Packets]. For an invalid packet it returns the cause,
// and whether to log a warning.
func (s *Service) accept(b []byte, from netip.AddrPort, multicast bool) (c Cause, warn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &s.scratch
	membersOnly := multicast && s.members != nil
	if err := s.cfg.Codec.Open(b, p); err != nil {
		c := causeOf(err)
		if membersOnly && !s.members.HasAddress(from.Addr()) {
			return s.drop(Cluster, from)
		}
		if c == Key || c == Unsigned || c == Forged {
			s.heard.stranger, s.heard.from = time.Now(), from.Addr()
		}
		if c == Cluster && !multicast {
			s.heard.foreign, s.heard.foreignFrom = time.Now(), from.Addr()
		}
		if errors.Is(err, heartbeat.ErrGeneration) {
			s.heard.generation, s.heard.generationFrom = time.Now(), from.Addr()
		}
		return s.drop(c, from)
	}
	if p.Instance == s.cfg.Self {
		return s.drop(Own, from)
	}
	if membersOnly && !s.seen.Contains(p.Instance) && !s.members.IsMember(p) {
		return s.drop(Cluster, from)
	}
	if multicast {
		s.heard.group = time.Now()
	} else {
		s.heard.alone = time.Now()
	}
	if s.cfg.Drop != nil && s.cfg.Drop(from, p) {
		return s.drop(Rule, from)
	}
	if last, known := s.seen.Peek(p.Instance); known {
		if p.Seq <= last {
			return s.drop(Duplicate, from)
		}
	} else if !s.floods.admit(from.Addr(), time.Now()) {
		return s.drop(Flood, from)
	}
	s.seen.Add(p.Instance, p.Seq)
	s.taken.Add(1)
	if s.cfg.Taken != nil {
		s.cfg.Taken()
	}
	own := *p
	own.Heard = slices.Clone(p.Heard)
	if s.cfg.CacheAt != nil {
		own.Cache = s.cfg.CacheAt(from.Addr(), p.Cache)
	}
	s.push(Received{&own, from, multicast})
	return 0, false
}

// push queues a valid packet, and drops the oldest one if the queue is full. The caller holds s.mu.
func (s *Service) push(r Received) {
	for {
		select {
		case s.out <- r:
			return
		default:
		}
		select {
		case old := <-s.out:
			_, _ = s.drop(Overflow, old.From) // there is no warning to log for Overflow
		default:
		}
	}
}

// drop counts a packet that is dropped for the cause c, and reports whether to log a warning.
func (s *Service) drop(c Cause, from netip.AddrPort) (Cause, bool) {
	s.counts[c].Add(1)
	return c, causeInfo[c].warning != "" && s.warner.allows(c, from.Addr(), time.Now())
}

// SetCodec replaces the codec, for example to change keys. Replay detection is not reset, so no packet is
// passed on twice. The new codec must be for the same cluster, and the caller must not use it afterwards.
// SetCodec is safe for concurrent use.
func (s *Service) SetCodec(c Codec) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cfg.Codec = c
}

// heard records when the last multicast packet (group), unicast packet (alone) and badly signed packet
// (stranger) arrived. A zero time means never.
type heard struct {
	group, alone, stranger time.Time
	from                   netip.Addr // source address of the last packet that had a wrong signature or none at all
	foreign                time.Time  // when the last unicast packet of another cluster or generation arrived
	foreignFrom            netip.Addr
	generation             time.Time // when the last packet of this cluster in another generation arrived
	generationFrom         netip.Addr
}

// Heard contains how long ago the last packet of each kind arrived. If there was none, the duration is
// the longest possible, about 292 years.
type Heard struct {
	Group    time.Duration // time since the last packet that another instance sent to the multicast group
	Alone    time.Duration // time since the last packet that another instance sent to this one alone
	Stranger time.Duration // time since the last packet of this cluster that had a wrong signature or none at all
	From     netip.Addr    // source address of that last packet with a wrong signature or none
}

// Foreign returns the sender of the last unicast packet of another cluster or generation, if that arrived within d.
// Multicast does not count, because clusters may share a group.
func (s *Service) Foreign(d time.Duration) netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.heard.foreign) >= d {
		return netip.Addr{}
	}
	return s.heard.foreignFrom
}

// OtherGeneration returns the sender of the last packet that the codec refused with [heartbeat.ErrGeneration], if that
// arrived within d.
func (s *Service) OtherGeneration(d time.Duration) netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.heard.generation) >= d {
		return netip.Addr{}
	}
	return s.heard.generationFrom
}

// Heard returns how long ago the last packet of each kind arrived.
func (s *Service) Heard() Heard {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, now := s.heard, time.Now()
	return Heard{Group: now.Sub(h.group), Alone: now.Sub(h.alone), Stranger: now.Sub(h.stranger), From: h.from}
}

const (
	// floodRate is how many new instances per second are accepted from one source address, and floodBurst
	// how many at once. An election handles up to 256 instances, and all of them may start on one host at
	// the same moment.
	floodRate  = 10
	floodBurst = 256

	warnEvery = time.Minute
	maxWarned = 64 // largest number of log lines per minute, from all sources together
)

// floods is a token-bucket rate limiter for new instance ids from each source address. Addresses are hashed
// into a fixed number of buckets, so that memory is bounded. The hash has a random seed, so that an attacker
// cannot pick an address that shares a victim's bucket.
type floods struct {
	seed    maphash.Seed
	buckets []bucket
}

type bucket struct {
	left float64
	at   time.Time
}

func (f *floods) admit(from netip.Addr, now time.Time) bool {
	raw := from.As16()
	b := &f.buckets[maphash.Bytes(f.seed, raw[:])%uint64(len(f.buckets))]
	b.left = min(floodBurst, b.left+now.Sub(b.at).Seconds()*floodRate) // the first use fills the bucket, because its time is zero
	b.at = now
	if b.left < 1 {
		return false
	}
	b.left--
	return true
}

// warner allows one log line per minute for each cause and source address.
type warner struct {
	since  time.Time
	logged map[warning]struct{}
}

type warning struct {
	cause Cause
	from  netip.Addr
}

func (w *warner) allows(c Cause, from netip.Addr, now time.Time) bool {
	if now.Sub(w.since) >= warnEvery {
		w.since, w.logged = now, map[warning]struct{}{}
	}
	k := warning{c, from}
	if _, known := w.logged[k]; known || len(w.logged) >= maxWarned {
		return false
	}
	w.logged[k] = struct{}{}
	return true
}
