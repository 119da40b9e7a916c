package mcast

import (
	"net/netip"
	"syscall"
	"testing"
)

// A process that has used up its file descriptors cannot list the interfaces. That must not end it.
func TestTowardsWithoutDescriptors(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	set := func(l syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
			t.Fatal(err)
		}
	}
	set(syscall.Rlimit{Max: limit.Max})
	defer set(limit)
	if ifi, found := Towards([]netip.AddrPort{netip.MustParseAddrPort("127.0.0.2:2710")}, netip.Addr{}); found {
		t.Errorf("found %v, though the interfaces cannot be listed", ifi)
	}
}
