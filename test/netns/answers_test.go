//go:build linux

package netns

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/findings"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file tests whether clients reach the floating addresses, and what the status says if they may not.

// atNight skips a test whose subject the quick tests of package vip cover by day.
func atNight(t *testing.T) {
	t.Helper()
	if !lab.Full() {
		t.Skip("this runs only with -full")
	}
}

// front gives the nodes the card eth1 on a second switch, which is for clients. The ports are f1, f2 and so on.
func (w *network) front(nodes ...int) {
	w.t.Helper()
	w.in(w.hub(), system.Bridge("br1")...)
	for _, i := range nodes {
		w.in(w.hub(), system.Cable("br1", fmt.Sprint("f", i), w.space(i), "eth1")...)
		w.in(w.space(i), "ip", "link", "set", "eth1", "up")
	}
}

// frontPort changes the port of a node on the second switch.
func (w *network) frontPort(i int, args ...string) {
	w.t.Helper()
	w.in(w.hub(), append([]string{"bridge", "link", "set", "dev", fmt.Sprint("f", i)}, args...)...)
}

const frontAddresses = "failover.address=198.51.100.100/24@eth1;2001:db8:1::100/64@eth1"

// candidates starts n1 and n2 with a witness on node 3, and returns the master first.
func (w *network) candidates(addresses string) (c *lab.Cluster, master, slave *lab.Instance) {
	w.t.Helper()
	c = lab.New(w.t, "failover.delay=600", "failover.quorum=2")
	master, slave = w.start(c, 1, addresses), w.start(c, 2, addresses)
	w.start(c, 3, "failover.candidate=false")
	if c.Settled(2*soon) == slave {
		master, slave = slave, master
	}
	c.WaitSpans(1)
	return c, master, slave
}

// says returns a condition that holds if a list of the status has a finding with the code and all the words.
func says(code string, words ...string) func(admin.Status) bool {
	return func(s admin.Status) bool {
		return slices.ContainsFunc(slices.Concat(s.Problems, s.Advice), func(f admin.Finding) bool {
			lacks := func(word string) bool { return !strings.Contains(findings.Whole(f), word) }
			return f.Code == code && !slices.ContainsFunc(words, lacks)
		})
	}
}

// await waits until eth1 of a node has received packets that match each expression of nft.
func (w *network) await(node int, expressions ...string) {
	w.t.Helper()
	text := "table netdev seen { chain in { type filter hook ingress device eth1 priority 0;\n"
	for _, e := range expressions {
		text += e + " counter;\n"
	}
	w.in(w.space(node), "nft", text+"}\n}")
	lab.Wait(w.t, fmt.Sprint("packets arrive: ", expressions), 2*soon, func() bool {
		out, err := exec.Command("ip", "netns", "exec", w.space(node), "nft", "list table netdev seen").Output()
		return err == nil && !strings.Contains(string(out), "packets 0 ")
	})
	w.in(w.space(node), "nft", "delete table netdev seen")
}

// A port that stops forwarding is reported until it works again. That moves no service, and bars no takeover.
func TestDeadPortIsReported(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 3)
	w.front(1, 2)
	c, m, s := w.candidates(frontAddresses)
	w.await(number(s), "arp operation reply", "icmpv6 type nd-neighbor-advert @th,33,1 1")
	w.frontPort(number(s), "state", "0")
	stopped := says(admin.ProblemInterface, "198.51.100.100", "2001:db8:1::100", "eth1", m.Name, s.Name)
	s.WaitStatus("reports the silence", 2*soon, stopped)
	m.WaitStatus("reports it too", soon, says(admin.ProblemInterface, "stopped answering", s.Name))
	if n := c.Promotions(); n != 1 {
		t.Errorf("%d promotions, want 1", n)
	}
	c.Do("switchover", "--no-wait", "--instance", m.Name)
	s.WaitStatus("reports it as master too", soon, func(st admin.Status) bool { return reigns(st) && stopped(st) })
	w.frontPort(number(s), "state", "3")
	s.WaitStatus("is reached again", 2*soon, func(st admin.Status) bool { return !says(admin.ProblemInterface)(st) })
}

// Addresses that never answer a slave are only advice, also after a hand-over and a takeover.
func TestUnreachableByDesignStaysGreen(t *testing.T) {
	atNight(t)
	t.Parallel()
	for name, prepare := range map[string]func(w *network) (addresses string){
		"isolated ports": func(w *network) string {
			w.front(1, 2)
			w.frontPort(1, "isolated", "on")
			w.frontPort(2, "isolated", "on")
			return frontAddresses
		},
		"routed": func(w *network) string { // each machine has a link of its own to the router
			for i := 1; i <= 2; i++ {
				w.in(w.hub(), "ip", "link", "add", fmt.Sprint("r", i), "up", "type", "veth", "peer", "name", "eth1",
					"netns", w.space(i))
				w.in(w.space(i), "ip", "link", "set", "eth1", "up")
			}
			return "failover.address=198.51.100.100/32@eth1;2001:db8:1::100/128@eth1"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork(t, 3)
			addresses := prepare(w)
			c, m, s := w.candidates(addresses)
			onlyAdvises := func(master, slave *lab.Instance) {
				t.Helper()
				slave.WaitStatus("advises", 3*soon, says(admin.AdviceAddressSilent, "eth1", master.Name, slave.Name))
				for _, i := range []*lab.Instance{master, slave} {
					i.WaitStatus("has no problem", 2*soon, func(st admin.Status) bool { return len(st.Problems) == 0 })
					if i.Count(`"problem":"interface"`) > 0 {
						t.Errorf("%s has reported the problem interface", i.Name)
					}
				}
			}
			onlyAdvises(m, s)
			c.Do("switchover", "--no-wait", "--instance", m.Name)
			onlyAdvises(s, m)
			s.KillHard()
			m.WaitState(admin.StateMaster, 2*soon)
			onlyAdvises(m, w.start(c, number(s), addresses))
		})
	}
}

// holds returns how many floating addresses a node has on eth1.
func (w *network) holds(node int) int {
	w.t.Helper()
	out, err := exec.Command("ip", "-n", w.space(node), "-o", "addr", "show", "eth1").Output()
	if err != nil {
		w.t.Fatal(err)
	}
	return strings.Count(string(out), " deprecated ")
}

// A machine without IPv6 is the last resort. As such it serves the IPv4 address, and the other one when it can.
func TestCardWithoutIPv6IsTheLastResort(t *testing.T) {
	atNight(t)
	t.Parallel()
	w := newNetwork(t, 3)
	w.front(1, 2)
	c, m, s := w.candidates(frontAddresses)
	w.in(w.space(number(m)), "sysctl", "-qw", "net.ipv6.conf.eth1.disable_ipv6=1")
	s.WaitState(admin.StateMaster, 2*soon)
	m.WaitStatus("says why", soon, says(admin.ProblemInterface, "eth1", "IPv6 is turned off"))
	s.KillHard()
	c.WaitSpans(3)
	lab.Wait(t, "it has the IPv4 address", soon, func() bool { return w.holds(number(m)) == 1 })
	w.in(w.space(number(m)), "sysctl", "-qw", "net.ipv6.conf.eth1.disable_ipv6=0")
	lab.Wait(t, "it has both addresses", soon, func() bool { return w.holds(number(m)) == 2 })
	if m.Count("A floating address cannot be held") > 0 {
		t.Error("the last resort has given up")
	}
}

// The announcements of a machine that forwards say that it is a router, from the moment when it does.
func TestAnnouncementHasRouterFlag(t *testing.T) {
	atNight(t)
	t.Parallel()
	w := newNetwork(t, 2)
	w.front(1, 2)
	w.start(lab.New(t, "failover.delay=600"), 1, frontAddresses)
	const announcement = "ip6 daddr ff02::1 icmpv6 type nd-neighbor-advert @th,32,8 "
	w.await(2, announcement+"0x20")
	w.in(w.space(1), "sysctl", "-qw", "net.ipv6.conf.all.forwarding=1")
	w.await(2, announcement+"0xa0")
}

// 500 addresses stay on the master although each lives for only a second, and move together in a hand-over and
// in a takeover.
func TestManyAddressesStayAndMove(t *testing.T) {
	const each = 250 // of the two families
	atNight(t)
	w := newNetwork(t, 3)
	w.front(1, 2)
	var list []string
	for _, text := range []string{"198.18.0.0/22", "2001:db8:1::/64"} {
		network := netip.MustParsePrefix(text)
		for n, ip := 0, network.Addr().Next(); n < each; n, ip = n+1, ip.Next() {
			list = append(list, fmt.Sprintf("%v/%d@eth1", ip, network.Bits()))
		}
	}
	c, m, s := w.candidates("failover.address=" + strings.Join(list, ";"))
	lab.Wait(t, "the master has all addresses", soon, func() bool { return w.holds(number(m)) == len(list) })

	space, err := netns.GetFromName(w.space(number(m)))
	if err != nil {
		t.Fatal(err)
	}
	defer space.Close()
	updates, done := make(chan netlink.AddrUpdate, len(list)), make(chan struct{})
	options := netlink.AddrSubscribeOptions{
		Namespace:              &space,
		ReceiveBufferSize:      64 << 20,
		ReceiveBufferForceSize: true,
	}
	if err := netlink.AddrSubscribeWithOptions(updates, done, options); err != nil {
		t.Fatal(err)
	}
	for range 10 * len(list) { // these are ten renewals
		select {
		case u, open := <-updates:
			if !open || !u.NewAddr {
				t.Fatalf("the address %v has vanished", u.LinkAddress.IP)
			}
		case <-time.After(soon):
			t.Fatal("the addresses are not renewed")
		}
	}
	close(done)
	for range updates { // the subscription ends only if its channel is read
	}

	began := time.Now()
	c.Do("switchover", "--no-wait", "--instance", m.Name)
	lab.Wait(t, "the successor has all addresses", soon, func() bool { return w.holds(number(s)) == len(list) })
	t.Logf("they have moved in %v", time.Since(began))
	if left := w.holds(number(m)); left > 0 {
		t.Errorf("the former master still has %d addresses", left)
	}

	c.Settled(2 * soon)
	began = time.Now()
	w.cut(number(s))
	lab.Wait(t, "all addresses are taken over", soon, func() bool { return w.holds(number(m)) == len(list) })
	t.Logf("they were taken over in %v", time.Since(began))
	if left := w.holds(number(s)); left > 0 {
		t.Errorf("the master that is cut off still has %d addresses", left)
	}
}
