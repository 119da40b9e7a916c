package port

import (
	"net"
	"testing"
	"time"
)

func TestKernelReportsTheRoundTripOfAnAcceptedConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	dialled, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()

	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()

	if got := RoundTrip(accepted); got <= 0 || got > time.Second {
		t.Errorf("round trip on loopback = %v, want more than 0 and at most 1s", got)
	}
}
