package diagnose

import (
	"maps"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
)

// This file decides which slaves are slow: they receive the master's log, but do not catch up.

const (
	// slowAfter is for how long a slave may be out of sync without getting closer.
	slowAfter = 30 * time.Second
	// lagStep is the least time between two backlogs that are compared. It smooths the rhythm of writes and acks.
	lagStep = 5 * time.Second
	// burstTime is for how long a slave counts as getting closer whenever its backlog shrinks. After that only a new
	// low counts, because a slave may regain a little between bursts of writes, and still lose ground with each.
	burstTime = 5 * time.Minute
	// hopelessCuts is how often the log has to outrun a copy before that copy no longer counts as progress.
	hopelessCuts = 3
)

// Lags follows each slave of a master that is out of sync.
type Lags map[cache.InstanceID]*lag

// lag is the progress of one slave since it was last in sync.
type lag struct {
	// began is when the slave has left the sync or has finished its copy, and closerAt when it last got closer.
	began, closerAt time.Time
	// seenAt is when the slave was last receiving, and acked is its last record at that time.
	seenAt time.Time
	acked  uint64

	// mark is the backlog that the slave has to get below. It was compared last at markedAt. Backlogs are in bytes,
	// because many small records may be written while a slave works off a few large ones.
	mark     int64
	markedAt time.Time

	// copyEnd is the last record of the copy that a new or returning slave needs. That copy may take any time.
	copyEnd uint64
	// cutsBefore is the master's count of slaves that its log has outrun, from when this lag began.
	cutsBefore uint64
}

// Slow updates the lags from a snapshot, and returns the slaves that are slow. Call it about once a second.
func (all Lags) Slow(f *Facts) (slow []cache.InstanceID) {
	if !f.Cache.Master {
		clear(all)
		return nil
	}

	for _, s := range f.Cache.Followers {
		// Other checks report a slave that is silent or lacks memory.
		isReceiving := s.Silent < f.Settings.Down() && !s.NoCopy && !s.Short
		if !isReceiving {
			continue
		}

		l := all[s.Instance]
		if l == nil {
			l = &lag{copyEnd: f.Cache.Pos.N}
			l.restart(f, s)
			all[s.Instance] = l
		}

		l.update(f, s)
		if l.isSlow(f.Now) {
			slow = append(slow, s.Instance)
		}
	}

	// A slave that reconnects at once keeps its lag. After a longer absence it needs a copy, like a new one.
	maps.DeleteFunc(all, func(_ cache.InstanceID, l *lag) bool { return f.Now.Sub(l.seenAt) >= f.Settings.Down() })
	return slow
}

func (l *lag) isSlow(now time.Time) bool { return now.Sub(l.closerAt) >= slowAfter }

// restart forgets the slave's past, because nothing has been wrong with it so far.
func (l *lag) restart(f *Facts, s cache.Follower) {
	l.cutsBefore = f.Cache.Counters.Cuts
	l.beginAt(f.Now, s)
}

// beginAt makes the present backlog the one that the slave has to reduce.
func (l *lag) beginAt(now time.Time, s cache.Follower) {
	l.began = now
	l.closerAt = now
	l.mark = s.BehindBytes
	l.markedAt = now
}

// update notes the present state of a slave that is receiving.
func (l *lag) update(f *Facts, s cache.Follower) {
	hasAcked := s.Acked != l.acked
	l.acked = s.Acked
	l.seenAt = f.Now

	if s.Snapshot { // A slave acknowledges nothing before its snapshot is complete.
		l.copyEnd = f.Cache.Pos.N
	}
	isCopying := s.Snapshot || s.Acked < l.copyEnd
	isHopeless := l.isSlow(f.Now) || f.Cache.Counters.Cuts-l.cutsBefore >= hopelessCuts

	switch {
	case s.InStep, s.Behind == 0 && !s.Snapshot:
		l.copyEnd = 0
		l.restart(f, s)
	case isCopying && !isHopeless:
		l.beginAt(f.Now, s)
	case hasAcked && f.Now.Sub(l.markedAt) >= lagStep:
		// The backlog is lowest just after an ack, so only those moments can be compared with each other.
		l.compare(f.Now, s.BehindBytes)
	}
}

// compare notes whether the slave has got closer, and sets the next mark.
func (l *lag) compare(now time.Time, backlog int64) {
	isCloser := backlog < l.mark
	if isCloser {
		l.closerAt = now
	}
	if isCloser || now.Sub(l.began) < burstTime {
		l.mark = backlog
	}
	l.markedAt = now
}
