package demo

import (
	"fmt"
	"net"
	"strings"
)

// network describes how the instances exchange heartbeats over loopback. On Linux they share a multicast
// group. Elsewhere loopback multicast is unreliable, so they use unicast, with one port each.
type network struct {
	group string
	ports []int // one for all instances, or one for each of names
}

func newNetwork(group string, unicast bool) (*network, error) {
	n := &network{group: group}
	for range names {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return nil, fmt.Errorf("cannot find a free port: %w", err)
		}
		defer c.Close() // keep all sockets open until the end, so that the ports differ
		n.ports = append(n.ports, c.LocalAddr().(*net.UDPAddr).Port)
		if !unicast {
			break
		}
	}
	return n, nil
}

// settings returns the network settings of an instance.
func (n *network) settings(name string) []string {
	list := []string{"failover.interface=lo", "failover.group=" + n.group}
	if len(n.ports) == 1 {
		return append(list, fmt.Sprintf("failover.port=%d", n.ports[0]))
	}

	var peers []string
	for i, port := range n.ports {
		if names[i] == name {
			list = append(list, fmt.Sprintf("failover.port=%d", port))
		} else {
			peers = append(peers, fmt.Sprintf("127.0.0.1:%d", port))
		}
	}
	return append(list, "failover.peers="+strings.Join(peers, ";"))
}

// String describes the network for the introduction that the demo prints.
func (n *network) String() string {
	if len(n.ports) == 1 {
		return fmt.Sprintf("multicast group %s and port %d", n.group, n.ports[0])
	}
	return fmt.Sprintf("the ports %d, %d and %d", n.ports[0], n.ports[1], n.ports[2])
}
