package listen

import (
	"net/netip"
	"strings"
	"testing"
)

func TestOpenSaysWhatIsWrong(t *testing.T) {
	for _, c := range []struct{ group, iface, want string }{
		{"", "lo", "needs a multicast address and a port"},
		{"127.0.0.1:27138", "lo", "needs a multicast address and a port"},
		{"239.255.27.38:0", "lo", "needs a multicast address and a port"},
		{"239.255.27.38:27138", "missing7", `there is no interface "missing7"`},
	} {
		group, _ := netip.ParseAddrPort(c.group) // the first is to be invalid
		if conn, err := Open(group, c.iface); conn != nil || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Open(%q, %q) = %v, %v; want an error with %q", c.group, c.iface, conn, err, c.want)
		}
	}
}
