package cache

import "github.com/interlok-ha/interlok-ha/internal/message/archive"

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
	if c.cfg.Quorum && !o.committed {
		// An entry of the archive is logged before the evictions that it stands for. If it is not committed, those
		// evictions are not either, so adopting it could only undo a removal.
		return nil
	}
	if e := a.peek(o.key); e != nil && e.writtenAt >= o.writtenAt {
		return nil
	}
	return o.value
}

// wouldArchive reports whether the archive would remember a diverged entry of the default cache after its eviction.
func (c *core) wouldArchive(o *divergedEntry) bool {
	if c.summarize == nil || o.table != DefaultName {
		return false
	}

	item, ok := c.summarize(o.value)
	expiry := c.local.tableNamed(DefaultName).expiresAt(&entry{writtenAt: o.writtenAt, usedAt: o.writtenAt})
	retention, hasRoom := c.local.catalog().RetentionOf(bytesOf(item.Workflow), o.writtenAt, expiry)
	return ok && hasRoom && retention.Until > c.now()
}

// lastArchived returns the number of the last record that has written the id to the archive, or 0 if the archive lacks
// the id.
func (c *core) lastArchived(id string) (n uint64) {
	if a := c.local.archive; a != nil {
		for _, segment := range a.segmentsWith(archive.HashOf(id, "")) {
			n = max(n, segment.recordNumber)
		}
	}
	return n
}

// wouldBeForgotten reports whether the limits of t would have removed every trace of a finished diverged entry by now.
// Such an entry must not displace a newer message.
func (c *core) wouldBeForgotten(t *table, o *divergedEntry) bool {
	return t.hasEvictedMessage && o.writtenAt < t.newestEvictedFinishedAt && !c.wouldArchive(o)
}
