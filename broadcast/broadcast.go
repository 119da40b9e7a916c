package broadcast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Conn is a network connection that sends datagrams. Its methods must not block for long.
// [github.com/interlok-ha/interlok-ha/listen.Open] returns one.
type Conn interface {
	Multicast(b []byte) error
	Unicast(b []byte, to netip.AddrPort) error
}

// Codec encodes a packet and appends the bytes to dst. A Service never calls it from two
// goroutines at once.
type Codec interface {
	Seal(dst []byte, p *heartbeat.Packet) ([]byte, error)
}

// Config has the settings of a Service.
type Config struct {
	Conn  Conn
	Codec Codec // encodes the packets; only the Service may use it
	// Peers lists the instances that receive each heartbeat by unicast too, as host:port. The host is an
	// IP address or a name. If a name has several addresses, heartbeats go to all of them.
	Peers []string
	// IPv6 is true if Conn sends IPv6, and false if it sends IPv4. Conn cannot reach
	// addresses of the other family.
	IPv6 bool
	// Lookup resolves a name. network is "ip4" or "ip6". nil means the system's resolver.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Log    zerolog.Logger
}

// Path is a way to send packets, for example by multicast.
type Path uint8

// The ways to send packets, in the order of [Service.Stats].
const (
	Multicast Path = iota // to the multicast group
	Peers                 // by unicast to the instances in Config.Peers
	Direct                // to one address, by SendTo
	paths
)

var pathNames = [paths + 1]string{"multicast", "peers", "direct", "unknown"}

// String returns the word for the path in logs and metrics, such as "multicast".
func (p Path) String() string { return pathNames[min(p, paths)] }

// Count is how many packets were sent on one path, and how many the kernel refused.
type Count struct {
	Path         string
	Sent, Errors uint64
}

// warnEvery is the shortest time between two warnings that a packet could not be sent to every address.
const warnEvery = time.Minute

// Service sends packets. Only one goroutine may call [Service.Send] and [Service.SendTo]. The other
// methods are safe for concurrent use.
type Service struct {
	cfg    Config
	codec  atomic.Pointer[Codec] // encodes packets; only the goroutine that sends may use it
	buf    []byte                // buffer for one encoded packet of any size
	warned time.Time
	fixed  []netip.AddrPort                 // instances in Config.Peers that are given by IP address
	names  []*name                          // instances in Config.Peers that are given by host name
	peers  atomic.Pointer[[]netip.AddrPort] // present addresses of all peers; each change stores a new slice
	mu     sync.Mutex                       // guards name.addrs, and the replacement of peers
	counts [paths]struct{ sent, errors atomic.Uint64 }
}

// New creates a Service. It can send at once to the multicast group and to peers given by address.
func New(cfg Config) (*Service, error) {
	var errs []error
	if cfg.Conn == nil || cfg.Codec == nil {
		errs = append(errs, errors.New("Config.Conn and Config.Codec must be set"))
	}
	if cfg.Lookup == nil {
		cfg.Lookup = net.DefaultResolver.LookupNetIP
	}
	s := &Service{cfg: cfg, buf: make([]byte, 0, heartbeat.MaxSize)}
	s.codec.Store(&cfg.Codec)
	for _, p := range cfg.Peers {
		errs = append(errs, s.addPeer(p))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("broadcast: %w", err)
	}
	s.publish()
	return s, nil
}

// Send sends p to the multicast group and to each configured peer. It returns an error only if no packet
// could be sent at all. If some packets could not be sent, Send counts this, and logs it once a minute at
// most.
func (s *Service) Send(p *heartbeat.Packet) error {
	b, err := (*s.codec.Load()).Seal(s.buf[:0], p)
	if err != nil {
		return fmt.Errorf("broadcast: %w", err)
	}
	var faults []error
	if err := s.cfg.Conn.Multicast(b); !s.count(Multicast, err) {
		faults = append(faults, err)
	}
	peers := *s.peers.Load()
	for _, to := range peers {
		if err := s.cfg.Conn.Unicast(b, to); !s.count(Peers, err) {
			faults = append(faults, fmt.Errorf("to peer %v: %w", to, err))
			s.LookAgain()
		}
	}
	sent := 1 + len(peers) - len(faults)
	switch err = errors.Join(faults...); {
	case err == nil:
		return nil
	case sent == 0:
		return fmt.Errorf("broadcast: the packet could not be sent to any address: %w", err)
	}
	if now := time.Now(); now.Sub(s.warned) >= warnEvery {
		s.warned = now
		s.cfg.Log.Warn().Err(err).Int("sent", sent).Msg("Heartbeat sent, but not to every address")
	}
	return nil
}

// SendTo sends p to one address.
func (s *Service) SendTo(p *heartbeat.Packet, to netip.AddrPort) error {
	b, err := (*s.codec.Load()).Seal(s.buf[:0], p)
	if err != nil {
		return fmt.Errorf("broadcast: %w", err)
	}
	if err := s.cfg.Conn.Unicast(b, to); !s.count(Direct, err) {
		return fmt.Errorf("broadcast: cannot send a packet to %v: %w", to, err)
	}
	return nil
}

func (s *Service) count(p Path, err error) (sent bool) {
	if err != nil {
		s.counts[p].errors.Add(1)
		return false
	}
	s.counts[p].sent.Add(1)
	return true
}

// Stats returns how many packets were sent since the start on each path. The order is always the same.
func (s *Service) Stats() []Count {
	all := make([]Count, paths)
	for i := range all {
		all[i] = Count{pathNames[i], s.counts[i].sent.Load(), s.counts[i].errors.Load()}
	}
	return all
}

// Unresolved returns the names of configured peers for which no address was found.
func (s *Service) Unresolved() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.names {
		if len(n.addrs) == 0 {
			names = append(names, n.host)
		}
	}
	return names
}

// Targets returns the addresses to which heartbeats are now sent by unicast.
func (s *Service) Targets() []netip.AddrPort {
	return append([]netip.AddrPort(nil), *s.peers.Load()...)
}

// SetCodec sets the codec that encodes all later packets, for example with a new key. The codec must be
// for the same cluster, and only the Service may use it. SetCodec is safe for concurrent use.
func (s *Service) SetCodec(c Codec) { s.codec.Store(&c) }
