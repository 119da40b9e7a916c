package cache

import "slices"

// A master can commit by the quorum alone, as in Raft, so that one slow slave delays no message and no run. A slave
// that the log lists as in sync relies on having every committed record, and takes over without the proof of the other
// voters. So such a master lists no slave. See PROTOCOL.md §10.5.

// mayCommitByQuorumAlone reports whether the master can do without one of its slaves in sync, and all of them commit on
// disk by a quorum, as it does itself.
func (c *master) mayCommitByQuorumAlone() bool {
	if !c.cfg.votesFromDisk() || c.slavesInSync <= c.slavesNeeded() {
		return false
	}

	for f := range c.followers {
		if f.inSync && !f.votesFromDisk {
			return false
		}
	}
	return true
}

// lastRecordByQuorumAlone returns the last record that may be committed although a slave in sync lacks it, or 0. acked
// is the result of minAcked.
func (c *master) lastRecordByQuorumAlone(acked uint64) uint64 {
	slavesAreUnlisted := len(c.local.inSync) == 0 && acked >= c.inSyncListRecord
	if !slavesAreUnlisted || c.quorum.voters.Forced || !c.mayCommitByQuorumAlone() {
		return 0
	}

	onDisk := append(make([]uint64, 0, 16), c.lastSynced())
	for f := range c.followers {
		if !f.inSync || f.closed {
			continue
		}
		if f.fallsBehind() {
			return 0
		}
		onDisk = append(onDisk, f.lastRecordVotedFor)
	}

	// One machine can have a quorum of votes, so the disks are counted too.
	disksNeeded := 1 + c.slavesNeeded()
	if len(onDisk) < disksNeeded {
		return 0
	}
	slices.Sort(onDisk)
	return min(onDisk[len(onDisk)-disksNeeded], c.lastRecordWithQuorum(0))
}

// fallsBehind reports whether the slave's last ack has shown it to be more than Config.SocketTimeout behind. Such a
// slave stays in sync because it answers. Commits wait for it, or else its backlog and the wait of a put would grow.
func (f *follower) fallsBehind() bool { return f.lastAckAt-f.catchUpSince > f.cache.cfg.SocketTimeout }
