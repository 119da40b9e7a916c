// Package endpoint has helpers for the parts that open sockets at addresses from the settings.
package endpoint

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"github.com/interlok-ha/interlok-ha/config"
)

// AdviseAnother appends "choose another <setting>" to err if the port is in use or not permitted, or if err
// matches one of the additional errors. It returns other errors unchanged.
func AdviseAnother(err error, setting string, also ...error) error {
	if slices.ContainsFunc(append(also, syscall.EADDRINUSE, syscall.EACCES),
		func(fault error) bool { return errors.Is(err, fault) }) {
		return fmt.Errorf("%w; choose another %s", err, setting)
	}
	return err
}

// Floating returns the configured floating addresses: IP addresses that move to the master's machine.
func Floating(s *config.Settings) (list []netip.Addr) {
	for _, a := range s.Network.Addresses {
		list = append(list, a.Prefix.Addr())
	}
	return list
}

// HostPorts returns each peer as text in the form host:port.
func HostPorts(peers []config.Peer) []string {
	list := make([]string, len(peers))
	for i, p := range peers {
		list[i] = net.JoinHostPort(p.Host, strconv.Itoa(int(p.Port)))
	}
	return list
}
