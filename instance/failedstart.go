package instance

import (
	"maps"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

// Each instance stores a failed start of its own service in its history, and reports it to its peers. They store
// nothing, so the advice ends everywhere when that instance clears it.

// ownFailedStart returns the failed start on this machine. It no longer matters if the machine has become a witness.
func (n *Node) ownFailedStart() peerinfo.FailedStart {
	if !n.settings.Election.Candidate {
		return peerinfo.FailedStart{}
	}
	return n.history.FailedStart()
}

// reportsWithOwn returns the recent reports of the peers, and one for this instance that has only its failed start.
func (n *Node) reportsWithOwn() map[heartbeat.InstanceID]peerinfo.Report {
	all := map[heartbeat.InstanceID]peerinfo.Report{n.id: {FailedStart: n.ownFailedStart()}}
	maps.Copy(all, n.peerReports.Reports())
	return all
}

// failedStarts returns what this instance and each peer report.
func (n *Node) failedStarts() map[heartbeat.InstanceID]peerinfo.FailedStart {
	all := map[heartbeat.InstanceID]peerinfo.FailedStart{}
	for id, report := range n.reportsWithOwn() {
		all[id] = report.FailedStart
	}
	return all
}
