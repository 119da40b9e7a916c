package system

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
)

// The ports lie below those that the kernel assigns, so no outgoing connection takes one while its server is down.
const firstPort, portCount = 12_000, 8_000

var (
	portOffset = rand.Uint32N(portCount) // tests in other processes begin elsewhere
	portsTried atomic.Uint32
)

// FreePort returns a port of 127.0.0.1 that is free for TCP and UDP. It goes through all its ports before it returns
// one again, so a test can collect several before it listens on any.
func FreePort(t testing.TB) uint16 {
	t.Helper()
	var err error
	for range 100 {
		port := uint16(firstPort + (portOffset+portsTried.Add(1))%portCount)
		if err = tryPort(port); err == nil {
			return port
		}
	}
	t.Fatalf("found no free port: %v", err)
	return 0
}

// FreeAddr returns 127.0.0.1 with a [FreePort].
func FreeAddr(t testing.TB) string {
	t.Helper()
	return loopback(FreePort(t))
}

func loopback(port uint16) string { return fmt.Sprint("127.0.0.1:", port) }

func tryPort(port uint16) error {
	tcp, err := net.Listen("tcp4", loopback(port))
	if err != nil {
		return err
	}
	defer func() { _ = tcp.Close() }()
	udp, err := net.ListenPacket("udp4", loopback(port))
	if err != nil {
		return err
	}
	return udp.Close()
}

// Bridge returns the command that makes a bridge in the network namespace in which it runs. Its ports forward at once.
// It does not snoop on multicast, because a bridge without a querier would drop the groups after a while.
func Bridge(name string) []string {
	return []string{"ip", "link", "add", name, "up", "type", "bridge",
		"stp_state", "0", "forward_delay", "0", "mcast_snooping", "0"}
}

// Cable returns the command that joins a new port of a [Bridge] to a new card in another network namespace. It has to
// run in the namespace of the bridge. The card is down, and has no address.
func Cable(bridge, port, namespace, card string) []string {
	return []string{"ip", "link", "add", port, "up", "master", bridge, "type", "veth",
		"peer", "name", card, "netns", namespace}
}
