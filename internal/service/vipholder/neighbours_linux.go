package vipholder

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// This file announces floating addresses to the neighbours on the network, and probes which machine has them.

const (
	// bufferSize is the limit of a socket's buffers in bytes. They have to hold a packet for each address, and all that
	// arrives while a probe waits.
	bufferSize = 4 << 20
	// maxPackets is how many packets a probe reads at most, so that it ends during a flood too.
	maxPackets = 1 << 14
	// sendTimeout is how long a full queue of the interface may block a packet.
	sendTimeout = time.Second
)

// socket sends and receives the packets of one address family on one interface.
type socket struct {
	net.PacketConn
	raw       syscall.RawConn
	iface     netInterface
	addresses []vip.Address
	isRouter  bool // whether the interface forwards IPv6
}

// openSockets opens the sockets for a list of addresses. After an error it returns those that it could open.
func openSockets(list []vip.Address) (sockets []*socket, err error) {
	add := func(c netInterface, addresses []vip.Address, open func(*socket) error) {
		s := &socket{iface: c, addresses: addresses}
		if failed := open(s); failed != nil {
			err = cmp.Or(err, fmt.Errorf("open a socket on %s: %w", c.Name, failed))
			return
		}
		s.enlargeBuffers()
		sockets = append(sockets, s)
	}

	for _, c := range interfacesOf(list) {
		if len(c.HardwareAddr) != 6 { // loopback and tunnels have no neighbours
			continue
		}
		if len(c.v4) > 0 {
			add(c, c.v4, (*socket).open4)
		}
		if len(c.v6) > 0 && !c.lacksIPv6 {
			add(c, c.v6, (*socket).open6)
		}
	}
	return sockets, err
}

// open4 opens the socket for ARP.
func (s *socket) open4() error {
	// arp.Dial would refuse an interface that has no IPv4 address.
	conn, err := packet.Listen(&s.iface.Interface, packet.Datagram, unix.ETH_P_ARP, nil)
	if err != nil {
		return err
	}
	s.PacketConn = conn
	s.raw, _ = conn.SyscallConn() // this never fails for an open socket
	return nil
}

// open6 opens the socket for IPv6 neighbour discovery.
func (s *socket) open6() error {
	conn, err := net.ListenIP("ip6:ipv6-icmp", nil)
	if err != nil {
		return err
	}

	s.PacketConn = conn
	s.raw, _ = conn.SyscallConn()                        // this never fails for an open socket
	s.isRouter, _ = s.iface.hasIPv6Setting("forwarding") // the kernel's own advertisements follow this setting too

	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(typeSolicitation)
	filter.Accept(typeAdvertisement)

	_ = s.raw.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), s.iface.Name) })
	p := ipv6.NewPacketConn(conn)
	const hopLimit = 255 // Neighbours ignore packets with any other hop limit.
	err = cmp.Or(err, p.SetICMPFilter(&filter), p.SetMulticastHopLimit(hopLimit), p.SetMulticastLoopback(false))
	if err != nil {
		_ = conn.Close()
	}
	return err
}

func (s *socket) enlargeBuffers() {
	_ = s.raw.Control(func(fd uintptr) {
		// The options that end in FORCE may exceed the machine's limit for buffers, but fail in a user namespace. So
		// set the ordinary options first.
		for _, option := range []int{unix.SO_RCVBUF, unix.SO_SNDBUF, unix.SO_RCVBUFFORCE, unix.SO_SNDBUFFORCE} {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, bufferSize)
		}
	})
}

// closeSockets closes sockets in the background. The kernel waits for all processors when it closes a packet socket,
// and on a busy machine that would delay a renewal or a handover.
func closeSockets(sockets []*socket) {
	go func() {
		for _, s := range sockets {
			_ = s.Close()
		}
	}()
}

var broadcast = &packet.Addr{HardwareAddr: net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}}

// announcement returns a gratuitous ARP request or a neighbour advertisement, and its destination.
func (s *socket) announcement(ip netip.Addr) ([]byte, net.Addr) {
	if ip.Is4() {
		return arpRequest(s.iface.HardwareAddr, ip, ip), broadcast
	}
	flags := byte(flagOverride)
	if s.isRouter {
		flags |= flagRouter
	}
	b := discoveryPacket(typeAdvertisement, flags, optionTarget, ip, s.iface.HardwareAddr)
	return b, &net.IPAddr{IP: net.IPv6linklocalallnodes}
}

// query returns an ARP probe or a neighbour solicitation, and its destination.
func (s *socket) query(ip netip.Addr) ([]byte, net.Addr) {
	if ip.Is4() { // the probe has no source address (RFC 5227), because this machine may have none
		return arpRequest(s.iface.HardwareAddr, netip.IPv4Unspecified(), ip), broadcast
	}
	return discoveryPacket(typeSolicitation, 0, optionSender, ip, s.iface.HardwareAddr),
		&net.IPAddr{IP: solicitedNodes(ip)}
}

func (s *socket) send(b []byte, to net.Addr) error {
	_ = s.SetWriteDeadline(time.Now().Add(sendTimeout)) // this fails only if the socket is closed
	_, err := s.WriteTo(b, to)
	return err
}

// received yields the messages that have arrived at the socket, without blocking. It uses no deadline, so a process
// that was delayed still reads every answer.
func (s *socket) received(yield func(message) bool) {
	parse := parseDiscovery
	if s.addresses[0].Prefix.Addr().Is4() {
		parse = parseARP
	}

	b := make([]byte, 64)
	_ = s.raw.Control(func(fd uintptr) {
		for range maxPackets {
			n, err := unix.Read(int(fd), b) // the socket does not block
			if err != nil {
				return
			}
			if m, ok := parse(b[:n]); ok && !yield(m) {
				return
			}
		}
	})
}

func (host) announce(list []vip.Address, late func() bool) error {
	sockets, err := openSockets(list)
	defer closeSockets(sockets)

	for _, s := range sockets {
		for _, a := range s.addresses {
			b, to := s.announcement(a.Prefix.Addr())
			if late() {
				return errLate
			}
			if failed := s.send(b, to); failed != nil {
				err = cmp.Or(err, fmt.Errorf("announce %v: %w", a, failed))
				break // The other packets would fail too, and each might block.
			}
		}
	}
	return err
}

func (host) probe(list []vip.Address, wait func()) (traffic, error) {
	t := traffic{answers: map[vip.Address]net.HardwareAddr{}, queries: map[interfaceIP]bool{}}
	sockets, err := openSockets(list)
	defer closeSockets(sockets)

	for _, s := range sockets {
		for _, a := range s.addresses {
			if failed := s.send(s.query(a.Prefix.Addr())); failed != nil {
				err = cmp.Or(err, fmt.Errorf("send a query for %v: %w", a, failed))
				break
			}
			t.answers[a] = nil
		}
	}

	wait()
	isOwn := ownHardware()

	for _, s := range sockets {
		owners := map[netip.Addr]net.HardwareAddr{}
		for m := range s.received {
			switch {
			case !m.isAnswer && !slices.Equal(m.from, s.iface.HardwareAddr):
				t.queries[interfaceIP{m.about, s.iface.Name}] = true
			case m.isAnswer && !isOwn(m.from):
				owners[m.about] = m.from
			}
		}

		for _, a := range s.addresses {
			if mac := owners[a.Prefix.Addr()]; mac != nil {
				t.answers[a] = mac
			}
		}
	}
	return t, err
}

// ownHardware returns a function that reports whether a hardware address belongs to this machine. Linux answers ARP
// requests on all its interfaces, so such an answer says nothing about other machines. The function lists the
// interfaces when it is first called.
func ownHardware() func(net.HardwareAddr) bool {
	own := sync.OnceValues(net.Interfaces)
	return func(mac net.HardwareAddr) bool {
		list, _ := own()
		return slices.ContainsFunc(list, func(i net.Interface) bool { return slices.Equal(i.HardwareAddr, mac) })
	}
}
