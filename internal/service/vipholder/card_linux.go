package vipholder

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// netInterface is the present state of a network interface, with the floating addresses that belong on it.
type netInterface struct {
	net.Interface       // Only Name is set if err is not nil.
	err           error // err is the reason why the interface was not found.
	v4, v6        []vip.Address
	lacksIPv6     bool // lacksIPv6 is true if IPv6 is turned off on the interface.
}

// interfacesOf groups floating addresses by their network interface, and looks up each interface once.
func interfacesOf(list []vip.Address) (cards []netInterface) {
	for _, a := range list {
		i := slices.IndexFunc(cards, func(c netInterface) bool { return c.Name == a.Interface })
		if i < 0 {
			i = len(cards)
			cards = append(cards, lookUp(a.Interface))
		}
		if c := &cards[i]; a.Prefix.Addr().Is4() {
			c.v4 = append(c.v4, a)
		} else {
			c.v6 = append(c.v6, a)
		}
	}
	return cards
}

// lookUp requests one interface from the kernel. Package net would list all interfaces for that.
func lookUp(name string) netInterface {
	c := netInterface{Interface: net.Interface{Name: name}}
	link, err := netlink.LinkByName(name)
	if err == nil && link.Attrs().Name != name { // this is an alternative name, under which /proc lists nothing
		err = unix.ENODEV
	}
	c.err = err
	if err != nil {
		return c
	}

	found := link.Attrs()
	c.Index = found.Index
	c.HardwareAddr = found.HardwareAddr
	c.Flags = found.Flags
	if found.RawFlags&unix.IFF_RUNNING != 0 {
		c.Flags |= net.FlagRunning
	}

	isOff, err := c.hasIPv6Setting("disable_ipv6")
	// The setting is missing if the kernel has no IPv6, if the MTU is too small for IPv6, or if /proc is hidden. If the
	// IPv4 settings are visible, /proc is not hidden, so IPv6 is off.
	if errors.Is(err, fs.ErrNotExist) {
		_, hidden := os.Stat("/proc/sys/net/ipv4/conf/" + name)
		isOff = hidden == nil
	}
	c.lacksIPv6 = isOff
	return c
}

// hasIPv6Setting reports whether one of the interface's switches in net.ipv6.conf is on.
func (c netInterface) hasIPv6Setting(name string) (bool, error) {
	value, _, err := smallfile.Read("/proc/sys/net/ipv6/conf/" + c.Name + "/" + name)
	return err == nil && string(value) != "0\n", err
}

func (c netInterface) exists() bool { return c.err == nil }

// isMissing reports whether the interface does not exist, as opposed to a lookup that has failed.
func (c netInterface) isMissing() bool {
	_, notFound := errors.AsType[netlink.LinkNotFoundError](c.err)
	return notFound || errors.Is(c.err, unix.ENODEV)
}

// lookupError returns the error for an interface that could not be looked up. It names the first floating address that
// needs the interface.
func (c netInterface) lookupError() error {
	first := slices.Concat(c.v4, c.v6)[0]
	if c.isMissing() {
		return fmt.Errorf("%v: there is no interface %q on this machine", first, c.Name)
	}
	return fmt.Errorf("%v: cannot look up the interface: %w", first, c.err)
}

// usableAddresses returns those of its floating addresses that the interface can have now.
func (c netInterface) usableAddresses() []vip.Address {
	switch {
	case !c.exists():
		return nil
	case c.lacksIPv6:
		return c.v4
	}
	return slices.Concat(c.v4, c.v6)
}

// Unfit returns a sentence about the network interfaces that cannot serve their floating addresses, or "" if all can.
func Unfit(list []vip.Address) string {
	var sentences []string
	for _, c := range interfacesOf(list) {
		subject := "the network interface " + c.Name + ", which a floating address needs, "
		switch {
		case c.isMissing():
			sentences = append(sentences, subject+"does not exist")
		case c.Flags&net.FlagRunning == 0:
			sentences = append(sentences, subject+"has no carrier")
		case c.lacksIPv6 && len(c.v6) > 0:
			sentences = append(sentences, fmt.Sprintf("%scannot take %v, because IPv6 is turned off there (see sysctl "+
				"net/ipv6/conf/%s/disable_ipv6)", subject, c.v6[0].Prefix.Addr(), c.Name))
		}
	}
	return strings.Join(sentences, "; ")
}
