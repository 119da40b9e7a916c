package instance

import (
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// CheckState is called by the command interlok-ha, and programs do not need it. It returns the error that [New] would
// return for the current user because of the instance's state directory, or of another state directory in the same
// parent. It changes nothing on the disk.
func CheckState(s *config.Settings) error { return nameAndDirOf(s).Check() }

// answerDoctor makes the heartbeat sockets answer the probes of `interlok-ha doctor` on the peers' machines. It does
// nothing with protocol 3.3, which has no keys and may use TCP.
func (n *Node) answerDoctor() {
	if n.links == nil || !n.protocol.Features().Keys {
		return
	}

	r := &probe.Responder{
		Keys: func() probe.Keys { return cacheKeys(n.keyring.Snapshot().Keys) },
		Listed: func(a netip.Addr) bool {
			isAt := func(p netip.AddrPort) bool { return p.Addr() == a }
			return slices.ContainsFunc(n.broadcast.Targets(), isAt) || n.isMemberAt(a)
		},
		Report: func() probe.Report {
			return probe.Report{
				Name:     n.settings.Name,
				Founded:  n.founded.Load(),
				Version:  n.cfg.Version,
				Settings: n.settings.Shared(),
				Cache:    n.cache.Advertised(),
				Chosen:   n.cacheAddr.Load() == nil || n.settings.Cache.Advertise.Host != "",
				Own:      n.links.LocalAddr().Addr(),
			}
		},
	}
	n.links.Intercept(r.Handle)
}
