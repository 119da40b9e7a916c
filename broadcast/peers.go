package broadcast

import (
	"net/netip"
	"slices"
)

// Configured returns the present addresses of each host in Config.Peers. A name that was not resolved has none.
func (s *Service) Configured() map[string][]netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	hosts := map[string][]netip.Addr{}
	for _, at := range s.fixed {
		hosts[at.Addr().String()] = []netip.Addr{at.Addr()}
	}
	for _, n := range s.names {
		hosts[n.host] = slices.Clone(n.addrs)
	}
	return hosts
}
