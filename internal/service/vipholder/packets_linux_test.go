package vipholder

import (
	"net"
	"net/netip"
	"reflect"
	"testing"
)

const (
	someMAC  = "\x02\x00\x00\x00\x00\x01"
	someIPv6 = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x10"
	someIPv4 = "\xc0\x00\x02\x0a"
	noMAC    = "\x00\x00\x00\x00\x00\x00"

	arpQuery     = "\x00\x01\x08\x00\x06\x04\x00\x01" + someMAC + "\x00\x00\x00\x00" + noMAC + someIPv4
	arpAnswer    = "\x00\x01\x08\x00\x06\x04\x00\x02" + someMAC + someIPv4 + noMAC + "\x00\x00\x00\x00"
	solicitation = "\x87\x00\x00\x00\x00\x00\x00\x00" + someIPv6 + "\x01\x01" + someMAC
)

func advertisement(flags string) string {
	return "\x88\x00\x00\x00" + flags + "\x00\x00\x00" + someIPv6 + "\x02\x01" + someMAC
}

func TestBytesOfPackets(t *testing.T) {
	v4, v6, mac := both[0].Prefix.Addr(), both[1].Prefix.Addr(), net.HardwareAddr(someMAC)
	host := &socket{iface: netInterface{Interface: net.Interface{HardwareAddr: mac}}}
	router := &socket{iface: host.iface, isRouter: true}
	sends := func(build func(netip.Addr) ([]byte, net.Addr), ip netip.Addr, want, wantTo string) {
		t.Helper()
		if b, to := build(ip); string(b) != want || to.String() != wantTo {
			t.Errorf("%q goes to %v, want %q to %s", b, to, want, wantTo)
		}
	}
	sends(host.query, v4, arpQuery, "ff:ff:ff:ff:ff:ff")
	sends(host.query, v6, solicitation, "ff02::1:ff00:10")
	sends(host.announcement, v6, advertisement("\x20"), "ff02::1")
	sends(router.announcement, v6, advertisement("\xa0"), "ff02::1")

	reads := func(parse func([]byte) (message, bool), b string, want message) {
		t.Helper()
		if got, ok := parse([]byte(b)); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is read as %v, %v", b, got, ok)
		}
	}
	reads(parseARP, arpQuery, message{false, v4, mac})
	reads(parseARP, arpAnswer, message{true, v4, mac})
	reads(parseDiscovery, solicitation, message{false, v6, mac})
	reads(parseDiscovery, advertisement("\x60"), message{true, v6, mac})
	if _, ok := parseDiscovery([]byte(advertisement("\x20"))); ok {
		t.Error("an announcement counts as an answer, although its sender may receive nothing")
	}
}

// A message must not share memory with its packet, because the next packet is read into the same buffer.
func FuzzParsePackets(f *testing.F) {
	for _, seed := range []string{arpQuery, arpAnswer, solicitation, advertisement("\x60"), solicitation[:31], ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, packet string) {
		for _, parse := range []func([]byte) (message, bool){parseARP, parseDiscovery} {
			b := []byte(packet)
			m, _ := parse(b)
			before := m.from.String()
			if clear(b); m.from.String() != before {
				t.Errorf("the sender of %q changes with the buffer", packet)
			}
		}
	})
}
