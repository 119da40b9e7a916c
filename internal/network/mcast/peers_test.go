package mcast

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestTowards(t *testing.T) {
	floating := card{"eth4", 7, up, nets("10.0.0.10"), []netip.Addr{ip("10.0.0.10")}}
	h := host{cards: []card{lo, eth0, eth1, tun, floating}}
	h.route = func(to netip.AddrPort) (netip.Addr, error) {
		for _, c := range h.cards {
			if c.addrs[0].Contains(to.Addr()) {
				return c.addrs[0].Addr(), nil
			}
		}
		return netip.Addr{}, errors.New("no route")
	}
	for peers, want := range map[string]string{
		"198.51.100.1 198.51.100.7": "eth1 198.51.100.7",
		"198.51.100.1":              "eth1 198.51.100.7",
		"127.0.1.1 198.51.100.1":    "eth1 198.51.100.7",
		"203.0.113.1":               "tun0 203.0.113.8",
		"192.0.2.1 192.0.2.8":       "eth0 192.0.2.8", // the address in the list counts more than the route
		"192.0.2.1":                 "",
		"198.51.100.1 192.0.2.1":    "",
		"127.0.0.1":                 "",
		"10.0.0.1":                  "",
		"172.16.0.1":                "",
	} {
		var list []netip.AddrPort
		for p := range strings.FieldsSeq(peers) {
			list = append(list, netip.AddrPortFrom(ip(p), 2710))
		}
		got := ""
		if i, ok := h.towards(list, ip("192.0.2.7")); ok {
			got = i.Name + " " + i.Addr.String()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", peers, got, want)
		}
	}
}
