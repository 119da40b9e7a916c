package setup

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

var twoCards = []subnet{
	{netip.MustParsePrefix("127.0.0.1/8"), "lo"},
	{netip.MustParsePrefix("192.0.2.1/24"), "eth0"},
	{netip.MustParsePrefix("192.0.2.2/24"), "eth0"},
	{netip.MustParsePrefix("fe80::1/64"), "eth0"},
	{netip.MustParsePrefix("2001:db8::1/64"), "eth1"},
	{netip.MustParsePrefix("fe80::2/64"), "eth1"},
}

func TestAddressOnTheWrongInterfaceIsARisk(t *testing.T) {
	for written, right := range map[string]string{
		"192.0.2.10/24@eth1":   "192.0.2.10/24@eth0",
		"192.0.2.10/32@lo":     "192.0.2.10/32@eth0",
		"2001:db8::10/64@eth0": "2001:db8::10/64@eth1",
		"192.0.2.10/24@eth0":   "",
		"203.0.113.10/24@eth1": "",
		"fe80::10/64@eth1":     "",
	} {
		prefix, card, _ := strings.Cut(written, "@")
		got := checkInterface(vip.Address{Prefix: netip.MustParsePrefix(prefix), Interface: card}, twoCards)
		if right == "" {
			if got != nil {
				t.Errorf("%s: found %v, want nothing", written, got)
			}
		} else if len(got) != 1 || got[0].Weight != Risk || !strings.Contains(got[0].Remedy, right) {
			t.Errorf("%s: found %v, want a risk that advises %s", written, got, right)
		}
	}
}

// The master has an IPv6 address with its prefix length if the interface has no other address in that network.
func TestFloatingAddressesAreNoNetworkOfTheMachine(t *testing.T) {
	master := append([]subnet{
		{netip.MustParsePrefix("2001:db8::10/64"), "eth0"},
		{netip.MustParsePrefix("2001:db8::11/64"), "eth0"},
	}, twoCards...)
	got := withoutFloating(master, "2001:db8::10/64@eth0;2001:db8::11/64@eth0")
	if !slices.Equal(got, twoCards) {
		t.Errorf("got %v, want %v", got, twoCards)
	}
}

func TestJoinMayChangeOnlyTheInterfaces(t *testing.T) {
	for own, refused := range map[string]bool{
		"2001:DB8::10/64@ens3,203.0.113.10/24@ens3": false,
		"203.0.113.11/24@ens3;2001:db8::10/64@ens3": true,
		"2001:db8::10/64@ens3":                      true,
		"":                                          true,
	} {
		wish := InitFlags{Cluster: "o", Peers: []string{"203.0.113.1,203.0.113.2,203.0.113.3"}, Port: 2710,
			Addresses: []string{"203.0.113.10", "2001:db8::10/64@eth0"}}
		plan, _, err := wish.Plan()
		if err != nil {
			t.Fatal(err)
		}
		_, err = Prepare(t.Context(), plan, Options{Dir: t.TempDir(), Own: map[string]string{keyAddress: own}})
		if strings.Contains(fmt.Sprint(err), "than the token") != refused {
			t.Errorf("%q: the error is %v, want a refusal: %v", own, err, refused)
		}
	}
}

func TestListNetworks(t *testing.T) {
	const want = "this machine has 192.0.2.0/24 on eth0, 2001:db8::/64 on eth1"
	if got := listNetworks(twoCards); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJoinTakesTheAdviceAboutAMissingInterface(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("floating addresses need Linux")
	}
	const list = "203.0.113.10/24@nonesuch0;2001:db8::10/64@nonesuch0"
	found := Site{Settings: settingsWith(t, keyAddress, list)}.addressesAreFree(t.Context())
	if len(found) != 2 || !strings.Contains(found[0].Remedy, "join --set '") {
		t.Fatalf("found %v, want two obstacles that advise join --set", found)
	}
	own, err := OwnSettings([]string{strings.Split(found[0].Remedy, "'")[1]})
	if got := strings.Join(splitList(own[keyAddress]), ";"); err != nil || got != list {
		t.Errorf("join takes the addresses %q with the error %v, want %q", got, err, list)
	}
}

func TestPeersWithoutAddressesGetAdviceAboutTheNameServer(t *testing.T) {
	s := settingsWith(t, keyPeers, "192.0.2.1")
	s.Network.Peers[0].Host = "no..name" // the resolver rejects it without a query

	joining := &Machine{loaded: s}
	expect(t, "join", joining.checkNetwork(t.Context(), Options{}), "")
	if !slices.Contains(joining.Notes, nameServerIsDown) || strings.Contains(strings.Join(joining.Notes, " "), "NAT") {
		t.Errorf("the notes of join are %q, want one about the name server, and none about NAT", joining.Notes)
	}

	first := &Machine{loaded: s}
	expect(t, "init", first.checkNetwork(t.Context(), Options{First: true}), "names there have no address")
}

// After the first term, the machine of init may lack entries, or the service may run on a machine that is cut off.
func TestPeersWithoutAddressesGetAdviceToForceOnlyInANewCluster(t *testing.T) {
	s := settingsWith(t, keyPeers, "192.0.2.1")
	s.Network.Peers[0].Host = "no..name" // the resolver rejects it without a query

	for name, tt := range map[string]struct {
		machine *Machine
		want    bool
	}{
		"a new cluster":            {&Machine{loaded: s}, true},
		"a running cluster":        {&Machine{loaded: s, plan: Plan{Founded: true}}, false},
		"a machine that is set up": {&Machine{loaded: s, wasSetUp: true}, false},
	} {
		expect(t, name, tt.machine.checkNetwork(t.Context(), Options{}), "")
		if got := strings.Join(tt.machine.Notes, "\n"); strings.Contains(got, "promote --force") != tt.want {
			t.Errorf("%s: the notes are %q; want promote --force in them: %v", name, got, tt.want)
		}
	}
}
