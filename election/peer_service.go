package election

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Instances without a cluster name and a key would all form one cluster, whatever they run. So each announces its
// service, and a newcomer leaves if the master runs another one. See PROTOCOL.md §4.6.

// checksService reports whether this instance is a newcomer that announces a service.
func (m *Machine) checksService() bool { return m.cfg.Program != 0 && !m.hasMetMaster }

// awaitsMastersService reports whether this newcomer ignores what peers report of a master, because that master's own
// heartbeat is due. To follow the report would copy the cache before the master's service is known.
func (m *Machine) awaitsMastersService() bool {
	return m.checksService() && m.now < m.startedAt+2*m.timers.Delay
}

// leavesOtherService makes this newcomer leave the cluster if the packet p shows that the master runs another service.
// It reports whether that is so.
func (m *Machine) leavesOtherService(p *heartbeat.Packet) bool {
	differs := p.Program != 0 && p.Program != m.cfg.Program
	if !differs || !m.checksService() || !m.speaksForMaster(p) {
		return false
	}

	// The text names neither service, because the name of a script is an argument of the command.
	detail := fmt.Sprintf("the instance %q on this network runs another service, and neither has a cluster name: "+
		"set failover.cluster to a name for this service on each of its machines; "+
		"if both run the same service, set failover.cluster = default here", p.Name)
	m.emit(Event{Type: EventUnsupported, Name: p.Name, Detail: detail})
	m.leave()
	return true
}

// speaksForMaster reports whether the service that p announces is taken to be the master's service.
func (m *Machine) speaksForMaster(p *heartbeat.Packet) bool {
	switch {
	case p.Kind == heartbeat.KindLeave:
		return false
	case p.State.Reigns():
		return true
	case p.State == heartbeat.StateClaiming:
		// The winner would pull this instance's log. Of two crossing claims, only the one that withdraws leaves.
		return m.state != heartbeat.StateClaiming
	}

	// A slave stands in for a master whose heartbeats do not arrive here.
	return !p.Master.Instance.IsZero() && !m.awaitsMastersService()
}
