package election

import "github.com/interlok-ha/interlok-ha/heartbeat"

// A cluster that is restored from a backup has a log before it has voters. See PROTOCOL.md §6.11.

// awaitsFirstCopy reports whether this instance has joined a cluster that has had a term, and has neither its voters
// nor any of its records yet. It then claims only if all founders are here, and none of them has records.
func (m *standing) awaitsFirstCopy() bool {
	joined := m.cfg.Founding != FoundByVotes && m.cfg.Kept && m.on(RuleFounding)
	if !joined || m.agreed() || m.disk.Reigned == 0 || m.log != (heartbeat.LogPos{}) {
		return false
	}
	return m.lacksAllRecords(m.log) || !m.foundersAreHere()
}

// hasRestoredLog reports whether this copy is the backup from which the cluster begins, and no term has followed.
func (m *standing) hasRestoredLog() bool {
	return m.disk.Restored > 0 && m.disk.Restored == m.disk.Reigned && m.log.Epoch == m.disk.Restored
}
