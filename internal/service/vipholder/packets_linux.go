package vipholder

import (
	"net"
	"net/netip"
	"slices"

	"github.com/mdlayher/arp"
)

// This file has the packets of ARP and of IPv6 neighbour discovery.

// message is a query for an address, or an answer to one.
type message struct {
	isAnswer bool
	about    netip.Addr
	from     net.HardwareAddr
}

// arpRequest returns a query for target. If sender is that address too, it is an announcement (RFC 5227).
func arpRequest(from net.HardwareAddr, sender, target netip.Addr) []byte {
	// Neither call can fail for IPv4 addresses and hardware addresses of six bytes.
	p, _ := arp.NewPacket(arp.OperationRequest, from, sender, make(net.HardwareAddr, 6), target)
	b, _ := p.MarshalBinary()
	return b
}

func parseARP(b []byte) (m message, ok bool) {
	var p arp.Packet
	switch {
	case p.UnmarshalBinary(b) != nil:
		return m, false
	case p.Operation == arp.OperationReply:
		return message{isAnswer: true, about: p.SenderIP, from: p.SenderHardwareAddr}, true
	}
	return message{about: p.TargetIP, from: p.SenderHardwareAddr}, p.Operation == arp.OperationRequest
}

// A neighbour solicitation and a neighbour advertisement have these fields, by offset and size in bytes (RFC 4861 §4.3
// and §4.4):
//
//	 0   1  type
//	 1   3  zeros; the kernel fills in the checksum
//	 4   4  flags, in the first byte
//	 8  16  the target IP address
//	24   1  option type
//	25   1  option length: 1, in units of 8 bytes
//	26   6  the hardware address
const (
	typeSolicitation  = 135
	typeAdvertisement = 136

	flagRouter    = 0x80 // without it, neighbours delete their routes through the sender (RFC 4861 §7.2.5)
	flagSolicited = 0x40 // this answers a query, and is no mere announcement
	flagOverride  = 0x20 // neighbours replace the hardware address that they have stored

	optionSender = 1
	optionTarget = 2

	discoverySize = 32
)

// discoveryPacket returns a neighbour solicitation or advertisement for the target address.
func discoveryPacket(kind, flags, option byte, target netip.Addr, mac net.HardwareAddr) []byte {
	return slices.Concat([]byte{kind, 0, 0, 0, flags, 0, 0, 0}, target.AsSlice(), []byte{option, 1}, mac)
}

// parseDiscovery decodes a neighbour solicitation, or an advertisement that answers one. It returns false for other
// packets.
func parseDiscovery(b []byte) (m message, ok bool) {
	if len(b) < discoverySize {
		return m, false
	}
	m = message{about: netip.AddrFrom16([16]byte(b[8:])), from: slices.Clone(b[26:discoverySize])}
	m.isAnswer = b[0] == typeAdvertisement && b[4]&flagSolicited != 0 && b[24] == optionTarget
	return m, m.isAnswer || (b[0] == typeSolicitation && b[24] == optionSender)
}

// solicitedNodes returns the multicast group that each owner of an IPv6 address has joined.
func solicitedNodes(ip netip.Addr) net.IP {
	return append(net.ParseIP("ff02::1:ff00:0")[:13], ip.AsSlice()[13:]...)
}
