package position

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// View returns the current state of this instance and its peers. The list of peers starts with the master,
// followed by the slaves in order of succession.
func (m *Machine) View(now time.Duration) election.View {
	m.now = max(now, m.now)
	v := election.View{
		State:     m.state,
		Drained:   m.disk.Drained,
		Unsaved:   m.disk.retryAt > 0,
		Unhealthy: m.unhealthy || m.now < m.pauseUntil,
		GuardLeft: max(0, m.guard().Until-m.now),
	}

	v.Why.Set(!m.cfg.Candidate, announce.ReasonWitness)
	v.Why.Set(m.disk.Drained, announce.ReasonDrained)
	v.Why.Set(m.unhealthy, announce.ReasonHealth)
	v.Why.Set(m.now < m.pauseUntil, announce.ReasonPaused)
	if m.now < m.pauseUntil {
		v.Pause = m.pauseWhy
		v.PauseLeft = m.pauseUntil - m.now
	} else if m.copyIsUnreadable {
		v.Unhealthy = true
		v.Why |= announce.ReasonPaused
		v.Pause = announce.UnreadableCopy
	}

	if m.state == heartbeat.StateSlave {
		v.Position = m.place.n
	}
	if m.master != nil && m.now-m.master.heardAt < m.timers.timeout {
		v.Follow.Instance = m.master.id
		v.FollowAge = m.now - m.master.heardAt
	}

	for _, p := range m.peers {
		if m.now-p.heardAt >= m.timers.timeout || p.hasLeftLine() {
			continue
		}

		s := heartbeat.StateSlave
		if p.isMaster {
			s = heartbeat.StateMaster
		}
		v.Peers = append(v.Peers, election.PeerView{
			ID: p.id, Name: p.name, Addr: p.addr, State: s, Flags: heartbeat.FlagCandidate,
			Age: m.now - p.heardAt, Confirmed: true, Eligible: !p.isMaster, Position: p.place,
		})
	}

	slices.SortStableFunc(v.Peers, func(a, b election.PeerView) int { return cmp.Compare(a.Position, b.Position) })
	return v
}

// CanHandOver returns nil if this instance could hand over now, and otherwise the reason as an error. Only
// the slave that is next in line can be requested as successor. A zero id requests no particular one.
func (m *Machine) CanHandOver(now time.Duration, to heartbeat.InstanceID) error {
	m.now = max(now, m.now)
	if m.state == heartbeat.StateDraining {
		return election.ErrBusy
	}
	if m.state != heartbeat.StateMaster {
		return election.ErrNotMaster
	}

	successor := m.successor()
	switch {
	case to.IsZero() && successor == nil:
		return election.ErrNoHeir
	case to.IsZero() || (successor != nil && successor.id == to):
		return nil
	case m.peer(to) == nil:
		return election.ErrNoPeer
	}
	return election.ErrNotEligible
}
