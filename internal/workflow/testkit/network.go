package testkit

import (
	"context"
	"errors"
	"net"
	"net/netip"
)

// NoNetwork is the network of a cache that is opened and never runs. Such a cache only reads the address of its
// sockets, and closes them.
type NoNetwork struct{}

// Listen returns sockets on which nothing arrives.
func (NoNetwork) Listen(netip.AddrPort) (net.Listener, net.PacketConn, error) {
	return noListener{}, noPackets{}, nil
}

// Dial fails.
func (NoNetwork) Dial(context.Context, netip.AddrPort) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

type noListener struct{ net.Listener }

func (noListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (noListener) Close() error   { return nil }

type noPackets struct{ net.PacketConn }

func (noPackets) Close() error { return nil }
