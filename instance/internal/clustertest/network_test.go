package clustertest

import (
	"encoding/binary"
	"net"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/listen"
	"github.com/interlok-ha/interlok-ha/test/cachetest"
)

const heartbeatPort = 2710

// heartbeatSocket carries the heartbeats of one process as datagrams, over the same network as the cache's traffic.
type heartbeatSocket struct {
	conn    net.PacketConn
	peers   []netip.AddrPort
	in, out *heartbeat.Codec
	packets chan listen.Received
}

func (p *process) openHeartbeats(network *cachetest.Host) *heartbeatSocket {
	s := &heartbeatSocket{packets: make(chan listen.Received, 256)}
	for _, m := range p.machines {
		if m != p.machine {
			s.peers = append(s.peers, netip.AddrPortFrom(m.addr, heartbeatPort))
		}
	}

	var err error
	_, s.conn, err = network.Listen(netip.AddrPortFrom(p.machine.addr, heartbeatPort))
	p.must(err)
	s.in, err = heartbeat.NewCodec("shop", 0, heartbeat.Key{7})
	p.must(err)
	s.out, err = heartbeat.NewCodec("shop", 0, heartbeat.Key{7})
	p.must(err)
	return s
}

// Send implements failover.Sender.
func (s *heartbeatSocket) Send(p *heartbeat.Packet) error {
	for _, to := range s.peers {
		if err := s.SendTo(p, to); err != nil {
			return err
		}
	}
	return nil
}

// SendTo implements failover.Sender.
func (s *heartbeatSocket) SendTo(p *heartbeat.Packet, to netip.AddrPort) error {
	b, err := s.out.Seal(nil, p)
	if err != nil {
		panic(err)
	}
	_, err = s.conn.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return err
}

// receive passes the packets on until the socket is closed. A full queue loses them, as a socket does.
func (s *heartbeatSocket) receive() {
	for b := make([]byte, 2048); ; {
		size, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}

		p := new(heartbeat.Packet)
		if err := s.in.Open(b[:size], p); err != nil {
			panic(err)
		}
		select {
		case s.packets <- listen.Received{Packet: p, From: from.(*net.UDPAddr).AddrPort(), Multicast: true}:
		default:
		}
	}
}

// startKeeper answers on the cache's port of a process that has just died, with the notice of PROTOCOL.md §10.1.
func (p *process) startKeeper(lastList cache.Pos) {
	listener, _, err := p.fabric.Host(p.machine.name).Listen(p.cache.Addr())
	p.must(err)

	died := time.Now()
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}

			notice := append(append([]byte("ILHO"), p.id[:]...), p.secret[:]...)
			notice = binary.BigEndian.AppendUint64(notice, uint64(time.Since(died)))
			notice = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(notice, lastList.Epoch), lastList.N)
			_, _ = conn.Write(notice) // The peer may have gone.
			time.AfterFunc(lease, func() { _ = conn.Close() })
		}
	})
}
