package cache

import (
	"fmt"
	"strings"
	"time"
)

// A diverged entry is lost if a caller may have had its write acknowledged, and the master's cache has neither that
// entry nor one that stands for it. Only the copy that has the entry knows the first, and only the master the second.
// See PROTOCOL.md §10.4.

// lossReportLifetime is the pause after which further losses belong to a new report.
const lossReportLifetime = time.Minute

// reportLosses emits EventMaybeLost if further entries were marked. Diverged entries arrive in batches, so each event
// includes those of the events just before it, and the last one has the total.
func (c *divergedAdopter) reportLosses() {
	l := &c.losses
	total := l.lost.count + l.doubtful.count
	if total == l.reported {
		if total > 0 && c.uptime()-l.reportedAt > lossReportLifetime {
			*l = lossReport{}
		}
		return
	}
	l.reported = total
	l.reportedAt = c.uptime()

	var details []string
	if l.lost.count > 0 {
		const detail = "for %v, the cluster went on without the last changes of a former master"
		details = append(details, fmt.Sprintf(detail, &l.lost))
	}
	if l.doubtful.count > 0 {
		const detail = "for %v, the cluster may have undone a removal when it adopted the entries of a former master"
		details = append(details, fmt.Sprintf(detail, &l.doubtful))
	}
	c.emit(Event{Type: EventMaybeLost, Peer: l.from, Count: l.lost.count, Detail: strings.Join(details, "; ")})
}

// mayHaveAcknowledgedAfter reports whether a caller may have had a write to t acknowledged that this copy has after the
// record fork. An entry has only its last version, so the result holds for all entries alike. t may be nil.
func (c *Cache) mayHaveAcknowledgedAfter(t *table, fork uint64) bool {
	if fork == 0 || c.local.knownCommitPoint > fork {
		return true
	}
	if c.rule.needsQuorum {
		return false
	}

	// Without a quorum, only the process that has written the records knows their commit point.
	wroteAll := c.local.lastTerm().Instance == c.cfg.Instance && c.firstRecordAsMaster <= fork+1
	return !wroteAll || t == nil || !t.spec.Synchronous
}

// judgeDiverged marks the entries in missing that no caller has had acknowledged. They are those that only this copy
// has, before the snapshot replaces it. The master reports the losses among the entries that it settles, and
// judgeDiverged reports the others. It calls pause before each entry, and gives up and returns false if pause does.
func (c *Cache) judgeDiverged(snapshot *replica, missing []*divergedEntry, pause func() bool) bool {
	if tooOldToCompare(snapshot.terms, c.local.terms) {
		return true
	}

	fork := c.stream.lastCommonRecord
	var lost keyList
	for _, o := range missing {
		if !pause() {
			return false
		}

		t := snapshot.tableNamed(o.table)
		if c.settlesChangesOf(t) {
			o.isUnacknowledged = !c.mayHaveAcknowledgedAfter(t, fork)
		} else if c.wasPromised(o, fork) && c.mayHaveAcknowledgedAfter(t, fork) && c.willOnlyBeListed(t, o) {
			lost.add(o.table, o.key)
		}
	}

	detail := "the cluster went on without the last entries of this instance"
	if fork == 0 {
		detail = "the cluster was founded without the entries of this instance"
	}
	if lost.count > 0 {
		detail = fmt.Sprintf("for %v, %s", &lost, detail)
		c.emit(Event{Type: EventMaybeLost, Peer: c.stream.sender, Count: lost.count, Detail: detail})
	}
	return true
}

// wasPromised reports whether callers rely on an entry such as o. An asynchronous put promises nothing, but a whole
// cache is worth a report in any case.
func (c *Cache) wasPromised(o *divergedEntry, fork uint64) bool {
	promisesWrites := c.rule.somePutsWait || c.reliedFile.isSet.Load()
	if fork == 0 {
		return true
	}
	return promisesWrites && o.originalRecord > fork && !c.isInternal(o.table)
}

// willOnlyBeListed reports whether a master with the table t, which it does not settle, will go on without the diverged
// entry o. t may be nil.
func (c *Cache) willOnlyBeListed(t *table, o *divergedEntry) bool {
	own := c.local.tableNamed(o.table)
	switch {
	case o.workCompleted, own.isArchive():
		return false
	case o.inFlight:
		return c.wasNeverAcknowledged(own, o)
	case t == nil:
		return true
	}

	merged, _ := c.mergedEntry(t, o)
	return merged == nil
}
