package cache

import "time"

// lossReport counts the diverged entries that a master has marked as lost or as doubtful.
type lossReport struct {
	lost, doubtful keyList
	from           InstanceID    // the former master that wrote the last of them
	reported       int           // how many of them the last event has counted
	reportedAt     time.Duration // when that event was emitted
}

// note counts o if the master has marked it. l may be nil.
func (l *lossReport) note(o *divergedEntry) {
	if l == nil || (!o.isLost && !o.isDoubtful) {
		return
	}

	l.from = o.term.Instance
	if o.isLost {
		l.lost.add(o.table, o.key)
	} else {
		l.doubtful.add(o.table, o.key)
	}
}
