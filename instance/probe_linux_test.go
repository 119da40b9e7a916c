package instance

import (
	"net/netip"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A refusal is the own firewall's only if that stops both the cache's port and the heartbeats.
func TestIsShutIn(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // never unlocked, so the thread ends with the test, and its network namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("a network namespace needs root: ", err)
	}
	if out, err := exec.CommandContext(t.Context(), "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("cannot bring the loopback interface up: %v: %s", err, out)
	}
	links, err := mcast.Open(mcast.Config{Group: netip.MustParseAddr("230.0.0.1"), Port: 2710, Interface: "lo"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = links.Close() }()
	cacheAt, heartbeatsAt := netip.MustParseAddrPort("127.0.0.1:2721"), netip.MustParseAddrPort("127.0.0.1:2720")
	for rule, want := range map[string]bool{
		"accept":                   false,
		"udp dport 2721 drop":      false,
		"udp dport 2720 reject":    false,
		"udp dport != 2720 drop":   false,
		"udp sport != 2710 drop":   false,
		"udp sport != 2710 reject": true,
		"drop":                     true,
		"reject":                   true,
	} {
		script := "nft 'table inet t; delete table inet t; table inet t { " +
			"chain o { type filter hook output priority 0; " + rule + "; }; }'"
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput(); err != nil {
			t.Fatalf("cannot load the rule %q: %v: %s", rule, err, out)
		}
		if got := ownFirewallBlocks(links, cacheAt, heartbeatsAt); got != want {
			t.Errorf("with the rule %q, ownFirewallBlocks is %v", rule, got)
		}
		if ownFirewallBlocks(nil, cacheAt, heartbeatsAt) {
			t.Errorf("the rule %q counts for heartbeats that go by TCP", rule)
		}
	}
}
