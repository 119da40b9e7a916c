package cache

import "github.com/interlok-ha/interlok-ha/cache/internal/oplog"

// An amendment replaces the value of an entry, but keeps its age, its expiry and its place in the order of eviction.

// AmendMessage is called by package mirror, and programs do not need it. It replaces the value of a message without
// changing its age or its expiry, and does not wait for slaves. The value may be only slightly larger, because no limit
// is checked. AmendMessage returns zero if it has written nothing; the caller can then use [Named.Write].
func (n *Named) AmendMessage(id string, value []byte) Pos {
	c := &n.cache.master
	c.mu.Lock()
	defer c.mu.Unlock()

	t := n.table()
	e := t.peek(t.messageKey(id))
	if len(value) > MaxValue || !c.mayAmend(t, e) {
		return Pos{}
	}

	c.amend(t, e, value)
	c.wakeReaders()
	return c.local.pos()
}

// mayAmend reports whether this instance may amend an entry, which can be nil.
func (c *master) mayAmend(t *table, e *entry) bool {
	replicates := c.writable && t.declaredInLog && !t.partlyReplicated
	return replicates && e != nil && c.hiddenWrites.committedVersion(t, e.key()) == nil
}

// amend logs and stores an amendment.
func (c *master) amend(t *table, e *entry, value []byte) {
	r := e.putRecord(t.cacheIndex)
	r.Op = oplog.OpUpdate
	r.Flags |= oplog.FlagAmends
	r.Value = value

	c.local.saveDigests(c.local.log.Last())
	t.amend(e, value, c.local.log.Append(&r))
}

// amend replaces e by an entry with this value and record number, which takes no more memory than it needs.
func (t *table) amend(e *entry, value []byte, n uint64) {
	t.updateDigest(e, -1)
	t.bytes += int64(len(value)) - int64(e.size)

	header := *e
	header.capacity = uint32(len(value))
	header.recordNumber = n

	amended := t.reallocate(e, len(value))
	*amended = header
	amended.setValue(value)
	amended.setChecksum()

	t.updateDigest(amended, 1)
	t.slots.noteChange(amended.slot)
}
