package cache

import (
	"bytes"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

// Without a quorum, a network partition can leave two masters, each of which writes its own archive of evicted message
// ids. Afterwards the remaining master merges the two. A note is an entry of the archive that says for how long a
// workflow's ids are remembered, or that some were dropped too early (PROTOCOL.md §10.11).

// isArchiveNote reports whether a diverged entry is an entry of the archive that says for how long a workflow's ids are
// remembered, or that some were lost. The master logs these notes before other diverged entries, because they decide
// which of the others are archived.
func (o *divergedEntry) isArchiveNote() bool { return o.table == archive.Name && archive.IsNote(o.key) }

// mergedArchiveEntry returns the value that the archive a has to store for the diverged entry o, or nil if the archive
// stays unchanged. The later write wins.
func (c *core) mergedArchiveEntry(a *table, o *divergedEntry) []byte {
	if c.rule.needsQuorum && !o.committed {
		// An entry of the archive is logged before the evictions that it stands for. If it is not committed, those
		// evictions are not either, so adopting it could only undo a removal.
		return nil
	}
	if e := a.peek(o.key); e != nil && e.writtenAt >= o.writtenAt {
		return nil
	}
	return o.value
}

// wouldArchive reports whether the archive would remember a diverged entry of the default cache after its eviction: for
// the workflow that has written it last, and for any that has completed the same id before.
func (c *core) wouldArchive(o *divergedEntry) (forLast, forEarlier bool) {
	if c.cfg.Format.Summarize == nil || o.table != DefaultName {
		return false, false
	}

	expiry := c.local.tableNamed(DefaultName).expiresAt(&entry{writtenAt: o.writtenAt, usedAt: o.writtenAt})
	isRetained := func(item archive.Item) bool {
		retention, hasRoom := c.local.catalog().RetentionOf(bytesOf(item.Workflow), o.writtenAt, expiry)
		return hasRoom && retention.Until > c.now()
	}

	item, ok := c.summarize(o.value)
	return ok && isRetained(item), slices.ContainsFunc(item.Others, isRetained)
}

// archivedSinceFork returns the last record since the two logs diverged that has archived the id of the diverged entry
// o for the workflow of o, or 0. An earlier item, or that of another workflow, says nothing about the work of o. The
// outcome is that of a completion, or else of the last such item, which may also be the failure that o has retried.
func (c *core) archivedSinceFork(o *divergedEntry) (last uint64, outcome []byte) {
	canReadMessages := c.cfg.Format.Summarize != nil && c.cfg.Format.WorkflowOf != nil
	if !canReadMessages || c.local.archive == nil || o.table != DefaultName {
		return 0, nil
	}

	// The key is nearly always the id. It is tried first, because a summarizer may take the value for an evicted one.
	last, outcome = c.archivedAs(archive.HashOf(o.key, ""), o)
	if last > 0 {
		return last, outcome
	}

	if item, ok := c.summarize(o.value); ok {
		return c.archivedAs(item.Hash, o)
	}
	return 0, nil
}

// archivedAs is like archivedSinceFork for the id that has the given hash.
func (c *core) archivedAs(id archive.Hash, o *divergedEntry) (last uint64, outcome []byte) {
	workflow := c.cfg.Format.WorkflowOf(o.value)
	for _, e := range c.local.archive.segmentsWith(id) {
		s := archive.Parse(e.value())
		if e.recordNumber > c.local.forks[o.term].lastCommonRecord && bytes.Equal(s.Workflow, workflow) {
			if c.isCompletion(s.Outcome) || (e.recordNumber > last && !c.isCompletion(outcome)) {
				outcome = s.Outcome
			}
			last = max(last, e.recordNumber)
		}
	}
	return last, outcome
}

// wouldBeForgotten reports whether the limits of t would have removed every trace of a finished diverged entry by now.
// Such an entry must not displace a newer message.
func (c *core) wouldBeForgotten(t *table, o *divergedEntry) bool {
	if !t.hasEvictedMessage || o.writtenAt >= t.newestEvictedFinishedAt {
		return false
	}

	forLast, forEarlier := c.wouldArchive(o)
	return !forLast && !forEarlier
}
