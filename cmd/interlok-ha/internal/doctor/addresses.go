package doctor

import (
	"github.com/interlok-ha/interlok-ha/internal/service/vipholder"
)

// checkAddresses checks that the next start can add the floating addresses. The capabilities of this process count only
// if there is neither a service nor a running instance, because those have their own.
func (p Machine) checkAddresses(cs *Checks) {
	list := p.Settings.Network.Addresses
	err := vipholder.CheckPlace(list)
	if p.Service == nil && p.Status == nil {
		_, err = vipholder.New(vipholder.Config{Addresses: list})
	}

	if err != nil {
		cs.add(Failed, "address", "", "%v", err)
	} else {
		cs.ok("address", "this machine can hold %v", p.Settings.Shown("failover.address").Value)
	}
}
