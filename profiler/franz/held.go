package franz

import "time"

// This file logs the partitions that a producer's open transaction holds back. Their fetches succeed and are empty, so
// no poll returns them.

// holdTime is how long a transaction may hold a partition back before that is logged.
const holdTime = time.Minute

// hold tracks the oldest open transaction of a partition. It is zero while there is none.
type hold struct {
	// offset is the offset of the transaction's first record, and since is when the transaction was first seen.
	offset   int64
	since    time.Time
	isLogged bool
}

// observe updates h from two offsets of a partition. stable is Kafka's last stable offset, at which the oldest open
// transaction begins, and end is the end of the log. They are equal if no transaction is open. observe returns true
// once for each transaction that stays open for holdTime.
func (h *hold) observe(stable, end int64, now time.Time) bool {
	switch {
	case stable >= end:
		*h = hold{}
	case h.since.IsZero() || stable != h.offset:
		*h = hold{offset: stable, since: now}
	case !h.isLogged && now.Sub(h.since) >= holdTime:
		h.isLogged = true
		return true
	}
	return false
}

// logHold logs a transaction that has held a partition back for holdTime. The caller holds r.mu.
func (r *reader) logHold(name partitionName, p *partition, stable, end int64) {
	if p.hold.observe(stable, end, time.Now()) {
		r.workflow.Log.Warn("franz: an open transaction has held a partition back for a minute; "+
			"kafka-transactions.sh describe-producers names its producer",
			"topic", name.topic, "partition", name.number, "offset", stable, "waiting", end-stable)
	}
}
