package addresses

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

// Facts is a snapshot of who answers for the floating addresses. Its methods are the checks that package diagnose runs.
// The tests of that package have an example of each finding.
type Facts struct {
	Settings *config.Settings
	Install  *finding.Installation // where advised settings are changed
	Silences []vipholder.Silence   // addresses for which the master has not answered this machine
	Rivals   []vipholder.Rival     // other machines that answer for the addresses of this master
}

// Conflicts reports each other machine that answers for a floating address of this master.
func (f *Facts) Conflicts() (all []*finding.Draft) {
	for _, r := range f.Rivals {
		address := r.Address.Prefix.Addr()
		d := finding.Describe(admin.ProblemAddressInUse, address.String(),
			"Another machine, with the MAC address %v, also answers for %v.", r.Hardware, address).
			Explain("Clients of this floating address may go there.").
			Remedy("Find the IP address of that machine, by its MAC address.").
			Run(f.Settings.Name, shell.Program("ip neigh")).
			Remedy("Remove the floating address there, and from that machine's network settings.").
			Risk("Connections to that address on that machine break.").
			Run("that machine", shell.Program("ip address flush to", address.String()))
		all = append(all, d)
	}
	return all
}

// Problems reports the floating addresses that have answered this machine's queries, and no longer do. The fault may be
// at this machine or at the master.
func (f *Facts) Problems() (all []*finding.Draft) {
	own := f.Settings.Name
	for _, s := range f.Silences {
		if !s.Stopped {
			continue
		}

		d := finding.Describe(admin.ProblemInterface, s.Interface+"/"+s.Master,
			"A floating address on %q has stopped answering %q, which checks %s through %s.",
			s.Master, own, nameAddresses(s), s.Interface).
			Explain("Clients may be cut off from one of the two machines.").
			Remedy("Check the cable, the switch port and the VLAN of %s and %s. The link has to be UP.", own, s.Master).
			Run(own, shell.Program("ip -brief link show", s.Interface))
		all = append(all, d)
	}
	return all
}

// Advice names the floating addresses that have never answered this machine's queries. That is only advice, because a
// routed address or an isolated switch port has the same effect.
func (f *Facts) Advice() (all []*finding.Draft) {
	own := f.Settings.Name
	for _, s := range f.Silences {
		if s.Stopped {
			continue
		}

		d := finding.Describe(admin.AdviceAddressSilent, s.Interface,
			"A floating address may be on the wrong network interface: "+
				"%s probes %s through %s, and the master %s has never answered.",
			own, nameAddresses(s), s.Interface, s.Master).
			Explain("That is harmless if the address is routed, or if the switch isolates its ports.").
			Remedy("See which interface faces the clients, on %s and on %s.", own, s.Master).
			Run(own, shell.Program("ip -brief address")).
			Remedy("Where it is another one, write its name after the @ of %v.", f.Install.Setting("failover.address")).
			With(f.Install.Restart("that machine"))
		all = append(all, d)
	}
	return all
}

// nameAddresses returns a short phrase for the unanswered addresses in s, of which there may be hundreds.
func nameAddresses(s vipholder.Silence) string {
	switch len(s.Addresses) {
	case 1:
		return fmt.Sprintf("the floating address %v", s.Addresses[0])
	case 2:
		return fmt.Sprintf("the floating addresses %v and %v", s.Addresses[0], s.Addresses[1])
	}
	return fmt.Sprintf("the floating address %v and %d others", s.Addresses[0], len(s.Addresses)-1)
}
