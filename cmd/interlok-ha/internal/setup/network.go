package setup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/mcast"
)

const lookupTime = 3 * time.Second

// Resolve returns the addresses of a peer that the instance would use.
func Resolve(ctx context.Context, s *config.Settings, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	network := "ip4"
	if s.Network.Group.Is6() {
		network = "ip6"
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, network, host)
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found, err
}

// IsOwn reports whether this machine has an address. Debian resolves a machine's own name to 127.0.1.1.
func IsOwn(a netip.Addr) bool {
	card, _ := mcast.CardOf(a)
	return card != "" || a.IsLoopback()
}

// checkNetwork resolves the peers, looks for this machine among them, and makes the firewall's rules.
func (m *Machine) checkNetwork(ctx context.Context, o Options) error {
	s := m.loaded
	var others []netip.Addr
	own := 0
	for _, p := range s.Network.Peers {
		found, err := Resolve(ctx, s, p.Host)
		switch {
		case err != nil:
			m.note("%s has no address yet, so the rules for the firewall leave it out", p.Host)
		case slices.ContainsFunc(found, IsOwn):
			own++
		default:
			others = append(others, found...)
		}
		for _, a := range s.Network.Addresses {
			if slices.Contains(found, a.Prefix.Addr()) {
				return refuse("choose a free address of the network", "--address: %s belongs to a machine", p.Host)
			}
		}
	}
	m.Firewall = firewallFor(others, s.Network.Port, s.Cache.Bind.Port(), installedFirewall())
	behindNAT := fmt.Sprintf("if one of them is its address behind NAT, add --set %s=ADDRESS:%d", keyAdvertise,
		s.Cache.Bind.Port())
	switch {
	case own > 1 && o.Dir == "":
		return refuse("name each machine once", "%d of the peers are this machine", own)
	case own > 0 || s.Cache.Advertise.Host != "":
	case o.First && o.Dir == "":
		return refuse("name this machine too; "+behindNAT, "this machine has none of the addresses in --peers")
	default:
		m.note("this machine has none of the addresses in %s; add it there and to the firewalls on all machines, "+
			"or, %s", keyPeers, behindNAT)
	}
	return nil
}

// placeAddresses adds to each floating address the prefix length and the interface of its network, which may
// have another name on each machine.
func (m *Machine) placeAddresses() error {
	list := split(m.settings[keyAddress])
	for i, item := range list {
		if strings.Contains(item, "@") {
			continue
		}
		text, _, hasBits := strings.Cut(item, "/")
		a, err := netip.ParseAddr(text)
		if err != nil {
			return refuse("write it as 192.0.2.10 or 192.0.2.10/24@eth0", "--address: %q is no address", item)
		}
		card, bits := networkOf(a)
		if card == "" {
			return refuse("give init the prefix length and the interface too, as in --address 192.0.2.10/24@eth0",
				"the floating address %v is in no network of this machine", a)
		}
		if !hasBits {
			item = netip.PrefixFrom(a, bits).String()
		}
		list[i] = item + "@" + card
	}
	if len(list) > 0 {
		m.settings[keyAddress] = strings.Join(list, ";")
	}
	return nil
}

// networkOf returns the interface and the prefix length of the smallest network that contains an address.
func networkOf(a netip.Addr) (card string, bits int) {
	cards, _ := net.Interfaces() // after an error no network is found
	for _, c := range cards {
		addrs, _ := c.Addrs()
		for _, own := range addrs {
			p, _ := netip.ParsePrefix(own.String())
			if p.Contains(a) && !p.IsSingleIP() && p.Bits() > bits { // a single address may be the floating one
				card, bits = c.Name, p.Bits()
			}
		}
	}
	return card, bits
}

// Firewall says what a firewall has to admit.
type Firewall struct {
	Needs    string   `json:"needs"`
	How      string   `json:"how"`
	Commands []string `json:"commands"`
}

func installedFirewall() string {
	for _, tool := range []string{"firewall-cmd", "ufw"} {
		if _, err := exec.LookPath(tool); err == nil {
			return tool
		}
	}
	return "nft"
}

func firewallFor(peers []netip.Addr, port, cachePort uint16, tool string) Firewall {
	f := Firewall{
		Needs:    fmt.Sprintf("UDP %d and %d and TCP %[2]d from the other machines", port, cachePort),
		Commands: []string{},
	}
	add := func(text string, args ...any) { f.Commands = append(f.Commands, fmt.Sprintf(text, args...)) }
	if len(peers) == 0 {
		return f
	}
	match, family := "ip", "ipv4"
	if peers[0].Is6() {
		match, family = "ip6", "ipv6"
	}
	var sources []string
	for _, a := range peers {
		sources = append(sources, a.WithZone("").String())
	}
	switch tool {
	case "ufw":
		f.How = "With ufw:"
		for _, a := range sources {
			add("ufw allow proto udp from %s to any port %d,%d", a, port, cachePort)
			add("ufw allow proto tcp from %s to any port %d", a, cachePort)
		}
	case "firewall-cmd":
		f.How = "With firewalld:"
		const rule = `firewall-cmd --permanent --add-rich-rule='rule family="%s" source address="%s" ` +
			`port port="%s" protocol="%s" accept'`
		for _, a := range sources {
			add(rule, family, a, fmt.Sprint(port, "-", cachePort), "udp")
			add(rule, family, a, fmt.Sprint(cachePort), "tcp")
		}
		add("firewall-cmd --reload")
	default:
		f.How = "With nftables, whose file needs the same rules to outlast a reboot:"
		from := strings.Join(sources, ", ")
		add("nft 'insert rule inet filter input %s saddr { %s } udp dport { %d, %d } accept'",
			match, from, port, cachePort)
		add("nft 'insert rule inet filter input %s saddr { %s } tcp dport %d accept'", match, from, cachePort)
	}
	return f
}
