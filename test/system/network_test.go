package system

import (
	"net"
	"testing"
)

func TestFreePortSkipsPortsInUseAndItsLastAnswer(t *testing.T) {
	last := FreePort(t)
	after := func(n uint16) uint16 { return firstPort + (last-firstPort+n)%portCount }
	// If a listen fails, another process has the port, which serves the test as well.
	if tcp, err := net.Listen("tcp4", loopback(after(1))); err == nil {
		defer tcp.Close()
	}
	if udp, err := net.ListenPacket("udp4", loopback(after(2))); err == nil {
		defer udp.Close()
	}
	if got := FreePort(t); got == last || got == after(1) || got == after(2) {
		t.Errorf("got the port %d after %d, although the next two are in use", got, last)
	}
}
