package broadcast

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/timing"
)

const (
	lookupEvery   = 30 * time.Second // time between two look-ups of a host name; it varies by ± 10%, so that the instances do not send their DNS queries at the same time
	lookupTimeout = 5 * time.Second
	// lookupPause is the shortest time between two look-ups of a name, even after failures.
	lookupPause = time.Second
	// lookupRetry is the time until a host name is looked up again after a failure. After a power cut
	// the name server may start last, and until then the instances cannot find each other.
	lookupRetry = 2 * time.Second
	// maxAddrs is the largest number of addresses that are used for one host name.
	maxAddrs = 64
)

// name is the entry for a peer that is configured by host name. The host name is looked up regularly, because
// its addresses may change.
type name struct {
	host  string
	port  uint16
	addrs []netip.Addr  // addresses found for the host name; guarded by Service.mu
	again chan struct{} // receives a value when a packet could not be sent, so that the name is looked up at once
}

func (s *Service) addPeer(peer string) error {
	host, p, err := net.SplitHostPort(peer)
	if err != nil {
		return fmt.Errorf("peer %q: %w", peer, err)
	}
	port, err := strconv.ParseUint(p, 10, 16)
	if err != nil || port == 0 {
		return fmt.Errorf("peer %q: port %q is not a number from 1 to 65535", peer, p)
	}
	if host == "" {
		return fmt.Errorf("peer %q: no host", peer)
	}
	if a, err := netip.ParseAddr(host); err == nil {
		if a = a.Unmap(); a.Is6() != s.cfg.IPv6 {
			return fmt.Errorf("peer %q: the address must be IPv4 or IPv6 like that of failover.group", peer)
		}
		s.fixed = append(s.fixed, netip.AddrPortFrom(a, uint16(port)))
		return nil
	}
	s.names = append(s.names, &name{host: host, port: uint16(port), again: make(chan struct{}, 1)})
	return nil
}

// publish updates the list of addresses to which Send sends heartbeats, after a host name got other
// addresses.
func (s *Service) publish() {
	all := slices.Clone(s.fixed)
	for _, n := range s.names {
		for _, a := range n.addrs {
			all = append(all, netip.AddrPortFrom(a, n.port))
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	all = slices.Compact(all) // remove duplicates, because two host names may have the same address
	s.peers.Store(&all)
}

// LookAgain makes Run look up all host names soon. It does not block.
func (s *Service) LookAgain() {
	for _, n := range s.names {
		select {
		case n.again <- struct{}{}:
		default:
		}
	}
}

// Run looks up the host names of peers until ctx is cancelled, and then returns nil. It does so at its
// start, every 30 s, and after a packet could not be sent. If a look-up fails, the previous addresses
// stay in use.
func (s *Service) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, n := range s.names {
		wg.Go(func() { s.follow(ctx, n) })
	}
	<-ctx.Done()
	wg.Wait()
	return nil
}

// follow looks up one host name regularly. Each name has its own goroutine, so that a slow name server
// delays only its own names.
func (s *Service) follow(ctx context.Context, n *name) {
	for failed := false; ; {
		err := s.lookup(ctx, n)
		if ctx.Err() != nil {
			return
		}
		wait := lookupEvery
		if err != nil {
			wait = lookupRetry
			if !failed {
				s.cfg.Log.Warn().Err(err).Msg("The host name of a peer cannot be looked up; its last known addresses stay in use")
			}
		}
		failed = err != nil
		wait -= lookupPause + rand.N(wait/5) - wait/10 // vary the time by ± 10%, so that the instances do not send their DNS queries at the same time
		if !timing.Sleep(ctx, lookupPause) || !timing.SleepOrWake(ctx, n.again, wait) {
			return
		}
	}
}

func (s *Service) lookup(ctx context.Context, n *name) error {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	network := "ip4"
	if s.cfg.IPv6 {
		network = "ip6"
	}
	found, err := s.cfg.Lookup(ctx, network, n.host)
	if err != nil {
		return fmt.Errorf("cannot look up peer %s: %w", n.host, err)
	}
	var addrs []netip.Addr
	for _, a := range found {
		if a = a.Unmap(); a.Is6() == s.cfg.IPv6 && len(addrs) < maxAddrs {
			addrs = append(addrs, a)
		}
	}
	if len(addrs) == 0 {
		return fmt.Errorf("cannot look up peer %s: it has no %s address", n.host, network)
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(addrs, n.addrs) {
		s.cfg.Log.Debug().Str("peer", n.host).Any("addresses", addrs).Msg("The host name of a peer has new addresses")
		n.addrs = addrs
		s.publish()
	}
	return nil
}
