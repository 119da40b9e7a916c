package config

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

func parseHost(v string) (string, *Fault) {
	h := unbracket(v)
	if !isHost(h) {
		return h, complain("write a host name or an IP address, without a port", "%s is not a host name or an IP address", quote(v))
	}
	return h, nil
}

// unbracket removes the brackets around an IPv6 address. A single bracket stays, and makes the address
// invalid.
func unbracket(v string) string {
	if strings.HasPrefix(v, "[") && strings.HasSuffix(v, "]") {
		return v[1 : len(v)-1]
	}
	return v
}

// isHost reports whether v is an IP address, or could be a host name.
func isHost(v string) bool {
	if _, err := netip.ParseAddr(v); err == nil {
		return true
	}
	return v != "" && len(v) <= 253 && isPlainWord(v) && !strings.ContainsAny(v, "*:;,[]%@\"'")
}

// ambiguousPort returns a fault for an IPv6 address without brackets whose last group could be a port. For
// example, fd00::1:2710 can be port 2710 of fd00::1, or an address of its own. A last group below 1000 does
// not count as a port, so 2001:db8::10:5 is accepted.
func ambiguousPort(v string) *Fault {
	i := strings.LastIndexByte(v, ':')
	if i < 0 || strings.Count(v, ":") < 2 || strings.HasPrefix(v, "[") {
		return nil
	}
	a, err := netip.ParseAddr(v[:i])
	if p, bad := parsePort(v[i+1:]); err != nil || bad != nil || p < 1000 {
		return nil
	}
	instead := "write [" + a.String() + "]:" + v[i+1:]
	if _, err := netip.ParseAddr(v); err == nil {
		instead += ", or [" + v + "] if all of it is the address"
	}
	return complain(instead, "%s can be read as an address with or without a port", quote(v))
}

// peers defines a setting whose value is a list of HOST[:PORT], separated by semicolons or commas. A missing
// port is stored as 0.
func peers(needPort bool, field *[]Peer) kind {
	name, instead := "addresses, HOST[:PORT];…", "write host[:port] with ; between them, such as 10.0.0.2;10.0.0.3:2710"
	if needPort {
		name, instead = "addresses, HOST:PORT;…", "write host:port with ; between them, such as 10.0.0.2:4446;10.0.0.3:4446"
	}
	return value(name, field, func(v string) (list []Peer, wrong *Fault) {
		for _, item := range splitList(v, ";,") {
			h, port, bad := hostPort(item, instead)
			if bad == nil && (h == "" || port == 0 || port < 0 && needPort) {
				bad = complain(instead, "%s has no host, or no port from 1 to 65535", quote(item))
			}
			if bad == nil {
				list = append(list, Peer{Host: h, Port: uint16(max(port, 0))})
			} else if wrong = bad; !needPort {
				return nil, bad
			}
		}
		if len(list) == 0 {
			return nil, cmp.Or(wrong, complain(instead, "%s contains no address", quote(v)))
		}
		if wrong != nil { // addresses that are not valid are left out, as by a Java instance
			wrong.accepted, wrong.Wrong = true, wrong.Wrong+", and is left out"
		}
		return list, wrong
	})
}

// hostPort parses HOST, HOST:PORT or :PORT. It returns port -1 if v has no port.
func hostPort(v, instead string) (host string, port int, bad *Fault) {
	if bad := ambiguousPort(v); bad != nil {
		return "", 0, bad
	}
	host, port = v, -1
	if a, err := netip.ParseAddr(unbracket(v)); err == nil {
		host = a.String()
	} else if strings.Contains(v, ":") {
		h, p, err := net.SplitHostPort(v)
		n, wrong := strconv.ParseUint(p, 10, 16)
		if err != nil || wrong != nil {
			return "", 0, complain(instead, "%s is not host:port", quote(v))
		}
		host, port = h, int(n)
	}
	if host != "" && !isHost(host) {
		return "", 0, complain(instead, "%s is not a host", quote(v))
	}
	return host, port, nil
}

// parseListen parses an address to listen on: HOST:PORT, or :PORT or *:PORT for all addresses of this
// machine. With port 0 the system chooses a free port.
func parseListen(v string) (string, *Fault) {
	const instead = "write host:port, such as 127.0.0.1:8710"
	if strings.HasPrefix(v, "*:") {
		v = v[1:]
	}
	_, port, bad := hostPort(v, instead)
	if bad == nil && port < 0 {
		bad = complain(instead, "%s has no port", quote(v))
	}
	return v, bad
}

// isLoopback reports whether only this machine can reach an address. The only host name for which it returns
// true is localhost, since others can stand for any address.
func isLoopback(address string) bool {
	h, _, _ := net.SplitHostPort(address)
	if a, err := netip.ParseAddr(h); err == nil {
		return a.Unmap().IsLoopback()
	}
	return strings.EqualFold(h, "localhost")
}

// parseBind parses the address of the cache's replication: IP, IP:PORT or :PORT.
func parseBind(v string) (netip.AddrPort, *Fault) {
	const instead = "write an IP address with or without a port, such as 10.0.0.1:7946"
	h, port, bad := hostPort(v, instead)
	a, err := netip.ParseAddr(h)
	if bad == nil && (err != nil && h != "" || a.IsMulticast()) {
		bad = complain(instead, "%s is not the IP address of a machine", quote(h))
	}
	return netip.AddrPortFrom(a.Unmap(), uint16(max(port, 0))), bad
}

// parseAdvertise parses the address at which other instances reach the cache.
func parseAdvertise(v string) (Peer, *Fault) {
	const instead = "write the host and the port as the other instances see them, such as 192.0.2.1:2711"
	h, port, bad := hostPort(v, instead)
	a, _ := netip.ParseAddr(h)
	switch {
	case bad != nil:
	case h == "" || a.IsUnspecified() || a.IsMulticast():
		bad = complain(instead, "%s is not the address of a machine", quote(v))
	case port <= 0:
		bad = complain(instead, "%s has no port from 1 to 65535", quote(v))
	}
	return Peer{Host: h, Port: uint16(max(port, 0))}, bad
}

const writeFloating = "write ADDRESS/BITS@INTERFACE with ; between them, such as 192.0.2.10/24@eth0"

// parseFloating parses a floating IP address, written as ADDRESS/BITS@INTERFACE.
func parseFloating(item string) (vip.Address, *Fault) {
	prefix, ifi, _ := strings.Cut(item, "@")
	p, err := netip.ParsePrefix(prefix)
	a := p.Addr()
	switch {
	case ifi == "" || !isPlainWord(ifi):
		return vip.Address{}, complain(writeFloating, "%s names no interface", quote(item))
	case err != nil || a.Is4In6() || a.IsMulticast() || a.IsUnspecified() || p.Bits() < a.BitLen()-1 && a == p.Masked().Addr():
		return vip.Address{}, complain(writeFloating, "%s is not the address of a machine with a prefix length", quote(prefix))
	}
	return vip.Address{Prefix: p, Interface: ifi}, nil
}
