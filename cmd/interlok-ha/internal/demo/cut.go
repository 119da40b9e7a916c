package demo

import (
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// cut is a packet filter that simulates a network split: the instance drops all packets from the named peers.
// The filter also reports each packet whose sender claims to be master. It is safe for concurrent use.
type cut struct {
	names  atomic.Pointer[[]string] // peers whose packets are dropped; nil if there are none
	reigns chan<- string            // receives the senders that claim to be master; skipped when full
}

// drop reports whether to discard a received packet. It is passed to the instance as node.Config.Drop.
func (c *cut) drop(_ netip.AddrPort, p *heartbeat.Packet) bool {
	if p.State.Reigns() {
		select {
		case c.reigns <- p.Name:
		default:
		}
	}
	names := c.names.Load()
	return names != nil && slices.Contains(*names, p.Name)
}

// order parses and executes a "drop NAME,NAME" command, which sets the peers whose packets are discarded. A
// bare "drop" clears the list. ok is false for any other command.
func (c *cut) order(line string) (names string, ok bool) {
	verb, names, _ := strings.Cut(line, " ")
	if verb != "drop" {
		return "", false
	}
	list := strings.FieldsFunc(names, func(r rune) bool { return r == ',' })
	c.names.Store(&list)
	return names, true
}
