package setup

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/vip"
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

// addressesAreFree checks that this machine can add the floating addresses. For a new cluster it also checks that no
// other machine has them.
func (s Site) addressesAreFree(context.Context) (list []Finding) {
	if s.Offline {
		return nil
	}

	here := withoutFloating(subnets(), s.Settings.Shown(keyAddress).Value)
	var placed []vip.Address
	allFit := vipholder.CheckPlace(s.Settings.Network.Addresses) == nil // this saves a request for each address
	for _, a := range s.Settings.Network.Addresses {
		if !allFit {
			if err := vipholder.CheckPlace([]vip.Address{a}); err != nil {
				list = append(list, finding(Obstacle, s.interfaceRemedy(a, here), "%v", err)...)
				continue
			}
		}
		list = append(list, checkInterface(a, here)...)
		placed = append(placed, a)
	}

	if why := vipholder.Unfit(placed); why != "" {
		list = append(list, finding(Risk, "until that is corrected, this machine is master only if no other can be",
			"%s", why)...)
	}

	// In a running cluster the master rightly answers for the addresses, so a probe from here shows nothing. The master
	// probes by itself, and its status has the result.
	if !s.Founding || len(placed) == 0 {
		return list
	}

	rivals, err := vipholder.Probe(placed)
	if err != nil {
		list = append(list, finding(Risk, "the first master checks that, and status has the result",
			"it is unknown whether another machine has a floating address: %v", err)...)
	}
	for _, r := range rivals {
		list = append(list, finding(Risk, "remove it there before the next machine joins, or run "+
			s.Target.Print(shell.Interlok("leave --purge"))+", and then init with a free address",
			"another machine (%v) answers for the floating address %v", r.Hardware, r.Address.Prefix.Addr())...)
	}
	return list
}

// interfaceRemedy returns the advice for a floating address that names an interface which this machine does not have.
// If the interface exists, it returns "".
func (s Site) interfaceRemedy(a vip.Address, here []subnet) string {
	if _, err := net.InterfaceByName(a.Interface); err == nil {
		return ""
	}
	if s.Founding {
		return listNetworks(here)
	}
	return fmt.Sprintf("%s; give join --set '%s=%s' with the name that the interface has here, or correct the settings",
		listNetworks(here), keyAddress, s.Settings.Shown(keyAddress).Value)
}

// checkInterface warns if a floating address is configured for one interface, while its network is attached to another.
// The mistake is easy to miss, because Linux answers ARP requests for the address on every interface. But after a
// takeover the new master announces the address only on the configured interface, so clients stay with the old master.
//
// This is only a warning, because the setting can be right: both interfaces may be on one link, or a routing daemon
// may announce the address.
func checkInterface(a vip.Address, here []subnet) []Finding {
	ip := a.Prefix.Addr()
	card, _ := networkOf(ip, here)
	fits := func(n subnet) bool { return n.iface == a.Interface && n.own.Contains(ip) }
	if card == "" || slices.ContainsFunc(here, fits) {
		return nil
	}
	return finding(Risk, fmt.Sprintf("write %v@%s in %s, and restart the instance", a.Prefix, card, keyAddress),
		"the floating address %v is announced on %s, but its network is on %s, so clients there may not reach it "+
			"after a takeover", ip, a.Interface, card)
}
