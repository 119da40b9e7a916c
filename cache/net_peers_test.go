package cache

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/port"
)

// A port counts as closed when dials to it have been failing for a while. If Config.Detour names a second address for
// the peer, dials to that must have been failing too.
func TestPortIsClosedOnlyIfItsDetourFailsToo(t *testing.T) {
	direct := netip.MustParseAddrPort("127.0.0.1:1")
	failing := netip.MustParseAddrPort("127.0.0.2:1")
	working := netip.MustParseAddrPort("127.0.0.3:1")
	refuse := func(context.Context, netip.AddrPort) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

	synctest.Test(t, func(t *testing.T) {
		c := openCache(t).Cache
		c.dialer = port.NewDialer(refuse)
		for range 2 {
			_, _ = c.dialer.Dial(t.Context(), direct)
			_, _ = c.dialer.Dial(t.Context(), failing)
			time.Sleep(time.Minute)
		}

		for _, tt := range []struct {
			addr, detour netip.AddrPort
			want         bool
		}{
			{direct, netip.AddrPort{}, true},
			{direct, failing, true},
			{direct, working, false},
			{working, failing, false},
		} {
			c.cfg.Detour = func(netip.AddrPort) netip.AddrPort { return tt.detour }
			if _, closed := c.Internal().ClosedPort(InstanceID{9}, tt.addr); closed != tt.want {
				t.Errorf("ClosedPort(%v) with the detour %v = %v, want %v", tt.addr, tt.detour, closed, tt.want)
			}
		}
	})
}
