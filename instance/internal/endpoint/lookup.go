package endpoint

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
)

// lookupTime limits how long slow name servers delay the start. Names are resolved again while the instance runs.
const lookupTime = time.Second

// Family returns the network of an address for [Lookup].
func Family(a netip.Addr) string {
	if a.Is4() {
		return "ip4"
	}
	return "ip6"
}

// Lookup returns the addresses of a host, at least one. The network is "ip", "ip4" or "ip6".
func Lookup(ctx context.Context, host, network string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, network, host)
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found, err
}

// Peers returns the addresses of the configured peers, as far as they can be resolved at once.
func Peers(s *config.Settings) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTime)
	defer cancel()

	all := make([][]netip.AddrPort, len(s.Network.Peers))
	var wg sync.WaitGroup
	for i, p := range s.Network.Peers {
		wg.Go(func() {
			found, _ := Lookup(ctx, p.Host, Family(s.Network.Group)) // the status reports names that stay unresolved
			for _, a := range found {
				all[i] = append(all[i], netip.AddrPortFrom(a, p.Port))
			}
		})
	}
	wg.Wait()

	return slices.SortedFunc(slices.Values(slices.Concat(all...)), netip.AddrPort.Compare)
}
