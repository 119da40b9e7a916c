// Package roles reads from a view of the election which instance has which role. It is pure.
package roles

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// IsMaster reports whether an instance in this state has the role of master.
func IsMaster(s heartbeat.State) bool {
	return s == heartbeat.StateMaster || s == heartbeat.StateDraining
}

// Name returns the role, in the words of the API, of an instance in this state.
func Name(s heartbeat.State) string {
	if IsMaster(s) {
		return admin.RoleMaster
	}
	return admin.RoleSlave
}

// stateWords has the names that the API uses for the states of the election. StateSlave is not in the map,
// because its name also depends on drains and maintenance; see StateWord.
var stateWords = map[heartbeat.State]string{
	heartbeat.StateListening: admin.StateListening,
	heartbeat.StateFault:     admin.StateFault,
	heartbeat.StateClaiming:  admin.StateClaiming,
	heartbeat.StateOpening:   admin.StateClaiming,
	heartbeat.StateDraining:  admin.StateDraining,
	heartbeat.StateStopping:  admin.StateDraining,
	heartbeat.StateMaster:    admin.StateMaster,
}

// StateWord returns the name that the API uses for a state of the election.
func StateWord(s heartbeat.State, drained, maintenance bool) string {
	switch word := stateWords[s]; {
	case word != "":
		return word
	case drained:
		return admin.StateDrained
	case maintenance:
		return admin.StateMaintenance
	}
	return admin.StateSlave
}

// FindPeer returns the first peer for which match returns true, or the zero value.
func FindPeer(v election.View, match func(election.PeerView) bool) (p election.PeerView) {
	if i := slices.IndexFunc(v.Peers, match); i >= 0 {
		p = v.Peers[i]
	}
	return p
}

// Followed returns the master that this slave follows, or the zero value if no heartbeats of a master arrive.
func Followed(v election.View) election.PeerView {
	return FindPeer(v, func(p election.PeerView) bool { return p.ID == v.Follow.Instance })
}
