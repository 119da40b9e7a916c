package instance

import (
	"net/netip"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// A refusal is the own firewall's only if that stops both the cache's port and the heartbeats.
func TestRefusesItself(t *testing.T) {
	system.Test(t)
	runtime.LockOSThread() // never unlocked, so the thread ends with the test, and its network namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("a network namespace needs root: ", err)
	}
	n := &Node{s: &config.Settings{}}
	n.s.Network.Port = 2710
	for rule, want := range map[string]bool{
		"accept":                false,
		"udp dport 2711 drop":   false,
		"udp dport 2710 reject": false,
		"reject":                true,
	} {
		script := "ip link set lo up && nft 'table inet t; delete table inet t; table inet t { " +
			"chain o { type filter hook output priority 0; " + rule + "; }; }'"
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := n.refusesItself(netip.MustParseAddrPort("127.0.0.1:2711")); got != want {
			t.Errorf("with the rule %q, refusesItself is %v", rule, got)
		}
	}
}
