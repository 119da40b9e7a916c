package instance

import (
	"net/netip"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// The heartbeats announce an address at which the cache can be reached, wherever it listens.
func TestAnnouncedCacheAddress(t *testing.T) {
	const wide, outside = "failover.cache.bind=0.0.0.0", "failover.cache.advertise=127.0.0.7:2711"
	for name, tt := range map[string]struct {
		set          []string
		first, moved string // before and after the interface gets the address 127.0.0.9
	}{
		"by default":           {nil, "127.0.0.1", "127.0.0.9"},
		"at all addresses":     {[]string{wide}, "127.0.0.1", "127.0.0.9"},
		"at all of IPv6":       {[]string{"failover.cache.bind=::"}, "127.0.0.1", "127.0.0.9"},
		"behind NAT":           {[]string{outside}, "127.0.0.7", "127.0.0.7"},
		"at all, and with NAT": {[]string{wide, outside}, "127.0.0.7", "127.0.0.7"},
	} {
		t.Run(name, func(t *testing.T) {
			system.Test(t)
			cfg := newCluster(t).config("a", tt.set...)
			s, err := config.Load(config.Source{Environ: cfg.Environ, Sets: cfg.Set})
			if err != nil {
				t.Fatal(err)
			}
			s.Cache.Advertise.Port = 0 // any free port, which no setting can express
			n, err := New(Config{Settings: s, Environ: cfg.Environ, SocketPath: cfg.SocketPath})
			if err != nil {
				t.Fatal(err)
			}
			defer n.close()
			port := n.cache.Addr().Port()
			if got := n.cache.Advertised(); got != netip.AddrPortFrom(netip.MustParseAddr(tt.first), port) {
				t.Errorf("it listens at %v, and announces %v", n.cache.Addr(), got)
			}
			err = n.relocateCache(netip.MustParseAddr("127.0.0.9"))
			if got := n.cache.Advertised().Addr().String(); err != nil || got != tt.moved {
				t.Errorf("after the move it announces %s: %v", got, err)
			}
		})
	}
}
