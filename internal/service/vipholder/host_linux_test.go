package vipholder

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
	systemtest "github.com/interlok-ha/interlok-ha/test/system"
)

// TestNeverTheMachinesOwn: whatever network is written, a floating address leaves the
// machine's own address and route as they are, also when the machine had lost its own.
func TestNeverTheMachinesOwn(t *testing.T) {
	systemtest.Test(t)
	runtime.LockOSThread() // the thread ends with the test, and the namespace with it
	space, err := netns.New()
	if err != nil {
		t.Skip("this process may not make a network: ", err)
	}
	defer func() { _ = space.Close() }()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "eth0"
	must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: "peer"}))
	eth0, err := netlink.LinkByName("eth0")
	must(err)
	must(netlink.LinkSetUp(eth0))
	look := func() string {
		var list []string
		there, err := netlink.AddrList(eth0, netlink.FAMILY_ALL)
		must(err)
		for _, a := range there {
			if text := a.IPNet.String(); !a.IP.IsLinkLocalUnicast() {
				if a.Flags&unix.IFA_F_SECONDARY != 0 && a.IP.To4() != nil {
					text += " secondary"
				}
				list = append(list, text)
			}
		}
		routes, err := netlink.RouteList(eth0, netlink.FAMILY_V4)
		must(err)
		for _, r := range routes {
			list = append(list, fmt.Sprint("from ", r.Src))
		}
		return strings.Join(list, ", ")
	}
	h := host{map[vip.Address]bool{}}
	step := func(what string, do func() error, want string) {
		t.Helper()
		if must(do()); look() != want {
			t.Errorf("%s:\n got %s\nwant %s", what, look(), want)
		}
	}
	v4 := vip.Address{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "eth0"}
	v6 := vip.Address{Prefix: netip.MustParsePrefix("2001:db8::10/64"), Interface: "eth0"}
	own4, _ := netlink.ParseAddr("192.0.2.1/24")
	own6, _ := netlink.ParseAddr("2001:db8::1/64")
	own6.Flags = unix.IFA_F_NODAD
	inTime := func() bool { return false }
	add := func(a vip.Address, late func() bool) error {
		_, err := h.set([]vip.Address{a}, time.Minute, late)
		return err
	}
	set := func(a vip.Address) func() error { return func() error { return add(a, inTime) } }

	for _, a := range []vip.Address{v4, v6} {
		late := func() bool { return true }
		if err := add(a, late); !errors.Is(err, errLate) || look() != "" {
			t.Errorf("%v was set too late: the error is %v, and the machine has %q", a, err, look())
		}
		must(add(a, inTime))
		if err := h.announce([]vip.Address{a}, late); !errors.Is(err, errLate) {
			t.Errorf("%v was announced too late: the error is %v", a, err)
		}
		must(h.remove([]vip.Address{a}))
	}

	step("the only address", set(v4), "192.0.2.10/32, from 192.0.2.10")
	step("which has left", func() error { return h.remove([]vip.Address{v4}) }, "")
	step("its own", func() error { return netlink.AddrAdd(eth0, own4) }, "192.0.2.1/24, from 192.0.2.1")
	step("beside its own", set(v4), "192.0.2.1/24, 192.0.2.10/32, from 192.0.2.1")
	step("a lease is renewed", func() error { return netlink.AddrDel(eth0, own4) }, "192.0.2.10/32")
	step("meanwhile", set(v4), "192.0.2.10/32")
	step("renewed", func() error { return netlink.AddrAdd(eth0, own4) }, "192.0.2.10/32, 192.0.2.1/24, from 192.0.2.1")
	step("handed over", func() error { return h.remove([]vip.Address{v4}) }, "192.0.2.1/24, from 192.0.2.1")
	must(netlink.AddrDel(eth0, own4))

	step("the only one of IPv6", set(v6), "2001:db8::10/64")
	step("its own, later", func() error { return netlink.AddrAdd(eth0, own6) }, "2001:db8::1/64, 2001:db8::10/64")
	step("beside its own", set(v6), "2001:db8::10/128, 2001:db8::1/64")
	step("handed over", func() error { return h.remove([]vip.Address{v6}) }, "2001:db8::1/64")

	// An address that its interface cannot take does not keep the others from being set.
	must(os.WriteFile("/proc/sys/net/ipv6/conf/eth0/disable_ipv6", []byte("1"), 0))
	missing := vip.Address{Prefix: netip.MustParsePrefix("198.51.100.10/24"), Interface: "eth7"}
	list := []vip.Address{v6, missing, v4}
	if held, err := h.set(list, time.Minute, inTime); err != nil || !slices.Equal(held, []vip.Address{v4}) {
		t.Errorf("of %v these are set: %v, with the error %v", list, held, err)
	}
	if why := Unfit(list); !strings.Contains(why, "eth7, which a floating address needs, does not exist") {
		t.Errorf("a missing interface is reported as %q", why)
	}
	if add(missing, inTime) == nil {
		t.Error("it is no error that all interfaces are missing")
	}
	step("without IPv6", func() error { return h.remove(list) }, "")
	must(os.WriteFile("/proc/sys/net/ipv6/conf/eth0/disable_ipv6", []byte("0"), 0))

	// The kernel's refusal names its address, also in a later batch.
	var many []vip.Address
	for ip := v4.Prefix.Addr(); len(many) < 2*batchSize; ip = ip.Next() {
		many = append(many, vip.Address{Prefix: netip.PrefixFrom(ip, 32), Interface: "eth0"})
	}
	refused := vip.Address{Prefix: netip.MustParsePrefix("::1/128"), Interface: "eth0"}
	held, err := h.set(append(many, refused, v6), time.Minute, inTime)
	if !slices.Equal(held, append(many, v6)) || !strings.Contains(fmt.Sprint(err), refused.String()) {
		t.Errorf("%d addresses are set, with the error %v", len(held), err)
	}
	step("all have left", func() error { return h.remove(held) }, "")

	// A renewal does not take the address away for a moment.
	single := vip.Address{Prefix: netip.MustParsePrefix("2001:db8:1::10/128"), Interface: "eth0"}
	must(add(single, inTime))
	changes, done := make(chan netlink.AddrUpdate, 16), make(chan struct{})
	defer close(done)
	must(netlink.AddrSubscribe(changes, done))
	must(add(single, inTime))
	must(netlink.AddrAdd(eth0, own4))
	for change := <-changes; !change.LinkAddress.IP.Equal(own4.IP); change = <-changes {
		if !change.NewAddr {
			t.Errorf("a renewal removed %v", change.LinkAddress.IP)
		}
	}
}

// TestProbeWithoutOwnAddress probes from an interface that has no IPv4 address, like a card for floating ones only.
func TestProbeWithoutOwnAddress(t *testing.T) {
	systemtest.Test(t)
	runtime.LockOSThread() // the thread ends with the test, and the namespaces with it
	other, err := netns.New()
	if err != nil {
		t.Skip("this process may not make a network: ", err)
	}
	defer func() { _ = other.Close() }()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	there, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	must(err)
	defer there.Close()
	own, err := netns.New()
	must(err)
	defer func() { _ = own.Close() }()
	eth0 := &netlink.Veth{LinkAttrs: netlink.NewLinkAttrs(), PeerName: "peer", PeerNamespace: netlink.NsFd(other)}
	eth0.Name = "eth0"
	must(netlink.LinkAdd(eth0))
	taken := vip.Address{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "eth0"}
	if _, err := Probe([]vip.Address{taken}); err == nil {
		t.Error("a probe from an interface that is down passes for one without an answer")
	}
	peer, err := there.LinkByName("peer")
	must(err)
	addr, err := netlink.ParseAddr(taken.Prefix.String())
	must(err)
	must(errors.Join(there.AddrAdd(peer, addr), there.LinkSetUp(peer), netlink.LinkSetUp(eth0)))
	free := vip.Address{Prefix: netip.MustParsePrefix("192.0.2.11/24"), Interface: "eth0"}
	var rivals []Rival
	for end := time.Now().Add(time.Minute); rivals == nil && time.Now().Before(end); { // a new link drops packets
		rivals, err = Probe([]vip.Address{free, taken})
		must(err)
	}
	if got, want := fmt.Sprint(rivals), fmt.Sprint([]Rival{{taken, peer.Attrs().HardwareAddr}}); got != want {
		t.Errorf("the rivals are %s, want %s", got, want)
	}
}
