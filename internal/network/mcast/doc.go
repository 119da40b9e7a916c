// Package mcast has the sockets for heartbeats. One receives the packets of a
// multicast group. The other sends all packets, and receives those that are sent to
// this instance alone.
//
// Start with [Open], then [Conn.Run] to receive and [Conn.Multicast] and
// [Conn.Unicast] to send. Only this package uses socket options for heartbeats.
//
// It does not use net.ListenMulticastUDP for two reasons. That function binds to all
// addresses, so the socket receives every group that any process of the host joined
// on this port. It also switches loopback off, so that two instances on one host never
// receive each other's packets.
//
// The group socket is bound to group:port with SO_REUSEADDR, so every instance on a host
// receives its own copy of each packet. The unicast socket does not share its address: one
// instance on a host has the port, and the others get a free port from the kernel. It also
// sends the multicast packets, so the source address of any packet is an address at which
// the sender can be reached.
//
// The package does not guarantee delivery, order, or that a source address is genuine. On
// systems other than Linux, packets for other groups or interfaces may arrive too.
package mcast
