package setup

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/network/mcast"
)

// This file finds the zone of firewalld in which the packets of a peer arrive.

// zoneOf returns the zone for packets that come from an address through an interface, or "" for the default zone.
// active is the output of firewall-cmd --get-active-zones. The zone of a source precedes that of an interface.
func zoneOf(active string, from netip.Addr, card string) (found string) {
	from = from.WithZone("")
	matches := func(source string) bool {
		network, _ := netip.ParsePrefix(source)
		return source == from.String() || network.Contains(from)
	}
	isCard := func(name string) bool {
		start, wildcard := strings.CutSuffix(name, "+")
		return name == card || (wildcard && strings.HasPrefix(card, start))
	}

	zone := ""
	for line := range strings.Lines(active) {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		switch {
		case line[0] != ' ':
			zone = words[0]
		case words[0] == "sources:" && slices.ContainsFunc(words[1:], matches):
			return zone
		case words[0] == "interfaces:" && slices.ContainsFunc(words[1:], isCard):
			found = zone
		}
	}
	return found
}

// interfaceTowards returns the interface of the route to a peer, or "". It sends nothing.
func interfaceTowards(peer netip.Addr) string {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(peer, 1)))
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	card, _ := mcast.CardOf(conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr())
	return card
}

// firewallZones names the zones of firewalld in which the packets of the peers arrive.
func (s Site) firewallZones(ctx context.Context) []Finding {
	active := outputOf(ctx, "firewall-cmd", "--get-active-zones")
	if active == "" {
		return nil
	}

	var places []string
	for _, a := range slices.DeleteFunc(s.peerAddresses(ctx), IsOwn) {
		if zone := zoneOf(active, a, interfaceTowards(a)); zone != "" {
			places = append(places, "--zone="+zone+" for "+a.String())
		}
	}
	if len(places) == 0 {
		return nil
	}
	return finding(Fact, "", "the rules of firewalld need %s", strings.Join(places, ", "))
}
