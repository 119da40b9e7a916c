package cache

import "slices"

// A master can commit by the quorum alone, as in Raft, so that one slow slave delays no message and no run. Such a
// master lists no slave as in sync in its log. A listed slave would assume that it has every committed record, and
// would take over without the proof of the other voters. See PROTOCOL.md §10.5.

// mayCommitByQuorumAlone reports whether a commit need not wait for all slaves in sync. That requires more of them than
// a commit needs. The master and each of those slaves also have to vote from their disks.
func (c *master) mayCommitByQuorumAlone() bool {
	if !c.rule.votesFromDisk || c.slavesInSync <= c.rule.slavesNeeded {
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
	disksNeeded := 1 + c.rule.slavesNeeded
	if len(onDisk) < disksNeeded {
		return 0
	}
	slices.Sort(onDisk)
	return min(onDisk[len(onDisk)-disksNeeded], c.lastRecordWithQuorum(0))
}

// fallsBehind reports whether the slave was more than Config.SocketTimeout behind at its last ack. Such a slave stays
// in sync, because it answers. Commits then wait for it, because otherwise its backlog would keep growing, and puts
// would wait ever longer.
func (f *follower) fallsBehind() bool { return f.lastAckAt-f.catchUpSince > f.cache.cfg.SocketTimeout }
