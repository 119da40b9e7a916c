package cache

import "github.com/interlok-ha/interlok-ha/internal/message/archive"

// Without a quorum, a network partition can leave two masters, each of which writes its own archive of evicted message
// ids. Afterwards the remaining master merges the two. A note is an entry of the archive that says for how long a
// workflow's ids are remembered, or that some were dropped too early (PROTOCOL.md §10.11).

// isArchiveNote reports whether a diverged entry is an entry of the archive that says for how long a workflow's ids are
// remembered, or that some were lost. The master logs these notes before other diverged entries, because they decide
// which of the others are archived.
func (o *divergedEntry) isArchiveNote() bool { return o.table == archive.Name && archive.IsNote(o.key) }

// archiveNotesFirst returns the diverged entries in the order in which a master has to adopt them.
func archiveNotesFirst(all []*divergedEntry) []*divergedEntry {
	var notes, others []*divergedEntry
	for _, o := range all {
		if o.isArchiveNote() {
			notes = append(notes, o)
		} else {
			others = append(others, o)
		}
	}
	return append(notes, others...)
}

// adoptArchiveNotes appends to the log the pending diverged entries for which isArchiveNote is true. They stay pending,
// and are skipped as duplicates later.
func (c *divergedAdopter) adoptArchiveNotes() {
	if !c.writable {
		return
	}
	for _, o := range c.pendingDiverged {
		if o.isArchiveNote() {
			c.logDiverged([]*divergedEntry{o})
		}
	}
}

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
	if c.summarize == nil {
		return false
	}

	item, ok := c.summarize(o.value)
	expiry := c.local.tableNamed(DefaultName).expiresAt(&entry{writtenAt: o.writtenAt, usedAt: o.writtenAt})
	retention, hasRoom := c.local.catalog().RetentionOf(bytesOf(item.Workflow), o.writtenAt, expiry)
	return ok && hasRoom && retention.Until > c.now()
}
