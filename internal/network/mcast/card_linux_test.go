package mcast

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// card0 makes the interface d0.
const card0 = `ip link add d0 type veth peer name d1
	ip link set d0 addrgenmode none; ip link set d1 addrgenmode none; ip link set d1 up; ip link set d0 up
	ip addr add 192.0.2.1/24 dev d0; ip -6 addr add fe80::1/64 dev d0 nodad`

// TestOnACard runs the tests of sending and receiving in a network namespace of
// their own, on an interface that is more like a network card than lo is: it
// does IPv6 multicast, and own packets come back only because we ask for them.
// No packet leaves the namespace.
func TestOnACard(t *testing.T) {
	onACard(t, "TestSeveralInstancesOnOneHost|TestOtherGroupsOfThePortAreNotHeard|TestTooLongIsNotCutToAValidLength|TestSendAndReceiveDoNotAllocate", 12)
}

// TestOnAChangingCard runs those of what happens to an interface.
func TestOnAChangingCard(t *testing.T) {
	onACard(t, "TestAnotherAddress|TestAnotherCard|TestAnotherRoute|TestSeveralInterfaces|"+
		"TestOtherInterfacesAreNotHeard|TestPeersOnAnotherCard", 12)
	onACard(t, "TestPeersKeepTheirCard", 6) // the others leave interfaces behind, which would change the choice
	onACard(t, "TestPeersAddressReturns", 1)
	onACard(t, "TestCarrierFollowsTheIndex", 1)
}

func onACard(t *testing.T, tests string, passes int) {
	t.Helper()
	system.Test(t)
	if os.Getenv(interfaceEnv) != "" {
		t.Skip("this is the inner run")
	}
	const setUp = "ip link set lo up; " + card0
	if out, err := exec.CommandContext(t.Context(), "unshare", "-rn", "sh", "-ec", setUp).CombinedOutput(); err != nil {
		t.Skipf("no network namespaces here: %v %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "-rn", "sh", "-ec", setUp+`; exec "$0" "$@"`,
		os.Args[0], "-test.v", "-test.timeout=30s", "-test.run=^("+tests+")$")
	cmd.Env = append(os.Environ(), interfaceEnv+"=d0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Count(string(out), "--- PASS: ") != passes {
		t.Errorf("%v\n%s", err, out)
	}
}

// shell changes the interface.
func shell(t *testing.T, script string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v %s", script, err, out)
	}
}

// onlyOnACard skips a test that changes its interface, but for the inner run of
// TestOnAChangingCard.
func onlyOnACard(t *testing.T) {
	t.Helper()
	if os.Getenv(interfaceEnv) == "" {
		t.Skip("this changes the interface; TestOnAChangingCard runs it on one of its own")
	}
}

// goesOn waits until both send from an address, with the port they had, and
// hear each other by the group and alone.
func goesOn(t *testing.T, a, b *Conn, gotA, gotB <-chan packet, addr netip.Addr) {
	t.Helper()
	port := a.LocalAddr().Port()
	for from := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		// Nobody sends: it has to be seen without a send that fails.
		if a.LocalAddr().Addr() == addr && b.LocalAddr().Addr() == addr {
			break
		}
		if time.Since(from) > 10*time.Second {
			t.Fatalf("they send from %v and %v, want %v", a.LocalAddr(), b.LocalAddr(), addr)
		}
	}
	if got := a.LocalAddr().Port(); got != port {
		t.Errorf("port %d, was %d", got, port)
	}
	if a.Interface().Addr != addr {
		t.Errorf("Interface() = %v", a.Interface())
	}
	heard(t, gotA, packet{"to all", a.LocalAddr(), true}, func() { _ = a.Multicast([]byte("to all")) })
	heard(t, gotB, packet{"to all", a.LocalAddr(), true}, func() { _ = a.Multicast([]byte("to all")) })
	heard(t, gotA, packet{"to one", b.LocalAddr(), false}, func() { _ = b.Unicast([]byte("to one"), a.LocalAddr()) })
}

// heard sends until the packet comes: the kernel makes an address known before
// all of it works, and a busy machine has no time for a send.
func heard(t *testing.T, got <-chan packet, want packet, send func()) {
	t.Helper()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	late := time.After(10 * time.Second)
	for send(); ; {
		select {
		case p := <-got:
			if p == want {
				return
			}
		case <-again.C:
			send()
		case <-late:
			t.Fatalf("%v was not heard", want)
		}
	}
}

// The interface has another address: from then on everything comes from that.
func TestAnotherAddress(t *testing.T) {
	onlyOnACard(t)
	families(t, func(t *testing.T, cfg Config) {
		a, gotA := open(t, cfg)
		b, gotB := open(t, cfg)
		old, next := "192.0.2.1/24", "192.0.2.9/24"
		if cfg.Group.Is6() {
			old, next = "fe80::1/64", "fe80::9/64"
		}
		change := func(old, next string) netip.Addr {
			shell(t, "ip addr del "+old+" dev "+cfg.Interface+"; ip addr add "+next+" dev "+cfg.Interface+" nodad")
			addr := netip.MustParsePrefix(next).Addr()
			if addr.Is6() {
				addr = addr.WithZone(cfg.Interface)
			}
			return addr
		}
		goesOn(t, a, b, gotA, gotB, change(old, next))
		goesOn(t, a, b, gotA, gotB, change(next, old))
	})
}

// The interface goes, and another one comes that has its name and its address.
func TestAnotherCard(t *testing.T) {
	onlyOnACard(t)
	families(t, func(t *testing.T, cfg Config) {
		a, gotA := open(t, cfg)
		b, gotB := open(t, cfg)
		before := a.Interface()
		shell(t, "ip link del "+cfg.Interface+"; "+card0)
		for from := time.Now(); a.Interface().Index == before.Index || b.Interface().Index == before.Index; time.Sleep(10 * time.Millisecond) {
			if time.Since(from) > 10*time.Second {
				t.Fatalf("still on %v and %v", a.Interface(), b.Interface())
			}
		}
		goesOn(t, a, b, gotA, gotB, before.Addr)
	})
}

// Without a name the instance is where the route to the group leads, also when
// that changes; with a name it stays.
func TestAnotherRoute(t *testing.T) {
	onlyOnACard(t)
	cfg := loopback(t, false)
	named, _ := open(t, cfg)
	shell(t, "ip route add 224.0.0.0/4 dev "+cfg.Interface)
	cfg.Interface = ""
	a, gotA := open(t, cfg)
	b, gotB := open(t, cfg)
	if a.Interface() != named.Interface() {
		t.Fatalf("on %v, want %v", a.Interface(), named.Interface())
	}
	shell(t, `ip link add e0 type veth peer name e1; ip link set e1 up; ip link set e0 up
		ip addr add 198.51.100.1/24 dev e0; ip route replace 224.0.0.0/4 dev e0`)
	goesOn(t, a, b, gotA, gotB, netip.MustParseAddr("198.51.100.1"))
	if got := named.Interface().Name; got != "d0" {
		t.Errorf("the one that was told d0 went to %s", got)
	}
}

// Two interfaces: each packet is heard by both, and by the other one when one is
// down, from the start or later. One that was down takes part again.
func TestSeveralInterfaces(t *testing.T) {
	onlyOnACard(t)
	cfg := loopback(t, false)
	cfg.Interface += ",f0"
	a, gotA := open(t, cfg)
	shell(t, `ip link add f0 type veth peer name f1; ip link set f1 up; ip link set f0 up; ip addr add 203.0.113.1/24 dev f0`)
	b, gotB := open(t, cfg)
	cards := func(c *Conn) (n int) {
		for range c.live {
			n++
		}
		return n
	}
	for from := time.Now(); cards(a) < 2; time.Sleep(10 * time.Millisecond) {
		if time.Since(from) > 10*time.Second {
			t.Fatal("the interface that came later is not used")
		}
	}
	first, second := b.links[0].now.Load().local, b.links[1].now.Load().local
	toAll := func() { _ = b.Multicast([]byte("to all")) }
	heard(t, gotA, packet{"to all", first, true}, toAll)
	heard(t, gotA, packet{"to all", second, true}, toAll)
	for _, l := range a.links { // the interface on whose network it is
		to := l.now.Load().local
		from := first
		if to.Addr() == second.Addr() {
			from = second
		}
		heard(t, gotA, packet{"to one", from, false}, func() { _ = b.Unicast([]byte("to one"), to) })
	}
	if !a.Carrier() {
		t.Error("no carrier, although both interfaces have one")
	}
	shell(t, "ip link set d1 down; ip link set f1 down")
	for from := time.Now(); a.Carrier(); time.Sleep(10 * time.Millisecond) { // the kernel tells it later
		if time.Since(from) > 10*time.Second {
			t.Fatal("a carrier, although both cables are out")
		}
	}
	shell(t, "ip link set d1 up; ip link set f1 up; ip link set d0 down")
	for len(gotA) > 0 {
		<-gotA
	}
	heard(t, gotA, packet{"to all", second, true}, toAll)
	heard(t, gotB, packet{"to all", a.links[1].now.Load().local, true}, func() { _ = a.Multicast([]byte("to all")) })
	shell(t, "ip link set d0 up")
	heard(t, gotA, packet{"to all", first, true}, toAll)
}

// TestOtherInterfacesAreNotHeard sends to one group by two interfaces. The sockets of each
// receive only what was sent by their own, also if the group is not one of a single link.
func TestOtherInterfacesAreNotHeard(t *testing.T) {
	onlyOnACard(t)
	shell(t, `ip link add g0 type veth peer name g1; ip link set g1 up; ip link set g0 up
		ip addr add 198.51.100.9/24 dev g0; ip addr add 2001:db8:1::1/64 dev g0 nodad; ip addr add 2001:db8:2::1/64 dev d0 nodad`)
	families(t, func(t *testing.T, cfg Config) {
		if cfg.Group.Is6() {
			group := cfg.Group.As16()
			group[1] = 0x08
			cfg.Group = netip.AddrFrom16(group)
		}
		other := cfg
		other.Interface = "g0"
		a, gotA := open(t, cfg)
		b, gotB := open(t, other)
		onlyOwn := func(c *Conn, got <-chan packet) {
			t.Helper()
			for {
				select {
				case p := <-got:
					if p.from != c.LocalAddr() {
						t.Errorf("on %s: a packet from %v", c.Interface().Name, p.from)
					}
					return
				case <-time.After(50 * time.Millisecond): // the interface may not have been ready
					_, _ = b.Multicast([]byte("x")), a.Multicast([]byte("x"))
				}
			}
		}
		onlyOwn(a, gotA)
		onlyOwn(b, gotB)
	})
}

// The interface of the peers is used as soon as it is there, and the one of the group stays in use.
func TestPeersOnAnotherCard(t *testing.T) {
	onlyOnACard(t)
	cfg := loopback(t, false)
	other, gotOther := open(t, loopback(t, false))
	shell(t, "ip route replace 224.0.0.0/4 dev "+cfg.Interface)
	private := netip.AddrPortFrom(ip("10.0.0.1"), cfg.Port)
	cfg.Interface, cfg.Peers = "", []netip.AddrPort{private}
	a, gotA := open(t, cfg)
	public := a.LocalAddr()
	settlesAt := func(want netip.AddrPort) {
		t.Helper()
		for from := time.Now(); a.LocalAddr() != want; time.Sleep(10 * time.Millisecond) {
			if time.Since(from) > 20*time.Second {
				t.Fatalf("at %v, want %v", a.LocalAddr(), want)
			}
		}
	}
	shell(t, "ip link add p0 type veth peer name p1; ip link set p1 up; ip link set p0 up multicast off\n"+
		"ip addr add 10.0.0.1/24 dev p0")
	settlesAt(private)
	for _, to := range []netip.AddrPort{private, public} {
		heard(t, gotA, packet{"to one", other.LocalAddr(), false}, func() { _ = other.Unicast([]byte("to one"), to) })
	}
	heard(t, gotA, packet{"to all", public, true}, func() { _ = a.Multicast([]byte("to all")) })
	a.SetPeers([]netip.AddrPort{private, other.LocalAddr()})
	if a.Suits(public.Addr()) && a.LocalAddr() == private {
		t.Error("the cache would stay on the public interface")
	}
	settlesAt(public)
	heard(t, gotOther, packet{"back", public, false}, func() { _ = a.Unicast([]byte("back"), other.LocalAddr()) })
}

// The peers reach a machine on its private interface, whatever happens to the public one and to the group's route.
func TestPeersKeepTheirCard(t *testing.T) {
	onlyOnACard(t)
	const route, private, public = "ip route replace 224.0.0.0/4 dev ", "192.0.2.1", "198.51.100.1"
	for _, tt := range []struct {
		name, before, change string
		group                string // where the group is heard afterwards, if anywhere
	}{
		{"the public one goes down", route + "e0", "ip link set e0 down", ""},
		{"the public one is removed", route + "e0", "ip link del e0", ""},
		{"there is no route, and the public one is removed", "true", "ip link del e0", private},
		{"the route moves to the private one", route + "e0", route + "d0", private},
		{"the route moves to the public one", route + "d0", route + "e0", public},
	} {
		t.Run(tt.name, func(t *testing.T) {
			shell(t, `ip link del d0; ip link del e0 || true; `+card0+`
				ip link add e0 type veth peer name e1; ip link set e1 up multicast off; ip link set d1 multicast off
				ip link set e0 up; ip addr add `+public+`/24 dev e0; `+tt.before)
			other, _ := open(t, loopback(t, false))
			cfg := loopback(t, false)
			at := netip.AddrPortFrom(ip(private), cfg.Port)
			cfg.Interface, cfg.Peers, cfg.RequirePort = "", []netip.AddrPort{at}, true
			a, gotA := open(t, cfg)
			shell(t, tt.change)
			if tt.group != "" {
				want := packet{"to all", netip.AddrPortFrom(ip(tt.group), cfg.Port), true}
				heard(t, gotA, want, func() { _ = a.Multicast([]byte("to all")) })
			} else if _, stays := a.wantedForPeers(a.links[0]); !stays { // it may not have looked yet, so ask it
				t.Error("the link to the peers gives way to a link of the group that does not come")
			}
			want := packet{"to one", other.LocalAddr(), false}
			heard(t, gotA, want, func() { _ = other.Unicast([]byte("to one"), at) })
		})
	}
}

// The link to the peers outlasts a short gap in its address, and gives up after a long one.
func TestPeersAddressReturns(t *testing.T) {
	onlyOnACard(t)
	shell(t, `ip link add e0 type veth peer name e1; ip link set e1 up; ip link set e0 up
		ip addr add 198.51.100.1/24 dev e0; ip route add default dev e0`)
	cfg := loopback(t, false)
	cfg.Interface, cfg.Peers = "", []netip.AddrPort{netip.AddrPortFrom(ip("192.0.2.2"), cfg.Port)}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l := c.links[0]
	givesUp := func(patience, within time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		c.every = patience
		_ = c.Unicast([]byte("fails"), cfg.Peers[0]) // a failed send makes the link look at once
		c.watchForPeers(ctx, l, l.now.Load())
		return ctx.Err() == nil
	}
	shell(t, "ip addr del 192.0.2.1/24 dev d0")
	if givesUp(time.Hour, 3*lookPause) {
		t.Error("the link gives up at once")
	}
	if !givesUp(time.Millisecond, 10*time.Second) {
		t.Error("the link waits for its address for ever")
	}
	shell(t, "ip addr add 192.0.2.11/24 dev d0")
	if !givesUp(time.Hour, 10*time.Second) {
		t.Error("the link does not follow a new address")
	}
}

// An interface is found by its index, whatever its name is by now, and also while its sockets are being replaced.
func TestCarrierFollowsTheIndex(t *testing.T) {
	onlyOnACard(t)
	c, err := Open(loopback(t, false))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := c.links[0].now.Load()
	expect := func(want bool, script string) {
		t.Helper()
		shell(t, script)
		for from := time.Now(); c.Carrier() != want; time.Sleep(10 * time.Millisecond) { // the kernel is late
			if time.Since(from) > 10*time.Second {
				t.Fatalf("after %q the carrier is %v", script, !want)
			}
		}
	}
	expect(true, "ip link set d0 down; ip link set d0 name renamed up; ip link add d0 type veth peer name d2")
	if _, err := s.interfaceFlags(); err != nil {
		t.Errorf("all interfaces had to be listed: %v", err)
	}
	expect(false, "ip link set d1 down; ip link set d0 up; ip link set d2 up")
	_ = s.close()
	expect(true, "ip link set d1 up")
	expect(false, "ip link del renamed")
}
