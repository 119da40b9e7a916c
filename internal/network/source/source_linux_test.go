package source

import (
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestOwnAddressReplacesOnlyASibling(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // the thread ends with the test, and the namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("this process may not make a network: ", err)
	}
	const setUp = `ip link add c0 up type veth peer name c1; ip link set c1 up
		ip addr add 192.0.2.1/24 dev c0; ip addr add 192.0.2.2/24 dev c0; ip addr add 198.51.100.1/24 dev c0
		ip addr add 192.0.2.3/24 dev c1 metric 9; ip addr add 203.0.113.1/24 dev c1
		ip addr add 2001:db8::1/128 dev c0 nodad; ip addr add 2001:db8::5054:ff:fe00:1/64 dev c0 nodad`
	if out, err := exec.Command("sh", "-ec", setUp).CombinedOutput(); err != nil {
		t.Fatalf("cannot set up the interfaces: %v: %s", err, out)
	}
	for _, tt := range []struct{ name, own, to, want string }{
		{"a second address", "192.0.2.2", "192.0.2.9", "192.0.2.2"},
		{"autoconfiguration", "2001:db8::1", "2001:db8::5054:ff:fe00:9", "2001:db8::1"},
		{"another network", "192.0.2.2", "198.51.100.9", "198.51.100.1"},
		{"another interface", "192.0.2.2", "203.0.113.9", "203.0.113.1"},
		{"another interface in the same network", "192.0.2.3", "192.0.2.9", "192.0.2.1"},
		{"an address behind NAT, or one that is gone", "192.0.2.77", "192.0.2.9", "192.0.2.1"},
		{"another family", "2001:db8::1", "192.0.2.9", "192.0.2.1"},
		{"no address", "", "192.0.2.9", "192.0.2.1"},
	} {
		own, _ := netip.ParseAddr(tt.own)
		conn, err := Dial(t.Context(), net.Dialer{}, "udp", own, netip.AddrPortFrom(netip.MustParseAddr(tt.to), 9))
		if err != nil {
			t.Fatalf("%s: Dial failed: %v", tt.name, err)
		}
		if got := conn.LocalAddr().(*net.UDPAddr).IP.String(); got != tt.want {
			t.Errorf("%s: the source is %s, want %s", tt.name, got, tt.want)
		}
		_ = conn.Close()
	}
}
