package cache

// This file decides who has which share of the memory for entries, and what is evicted first. docs/cache.md shows the
// same in one table.

// Each share is the memory for entries divided by one of these numbers.
const (
	// growthShareDivisor gives the share that new work leaves free, so that the entries in flight can grow.
	growthShareDivisor = 16
	// detailShareDivisor gives the share that the details of messages keep when memory is short.
	detailShareDivisor = 20
	// divergedShareDivisor gives the share that diverged entries keep when memory is short, as far as the user's own
	// entries and those in flight leave it unused.
	divergedShareDivisor = 4
)

// softMemoryLimit returns the limit beyond which details, diverged entries and the archive have to keep to their
// shares. The archive has to fit into every copy, even into that of an instance that never becomes master.
func (c *master) softMemoryLimit() int64 {
	if c.local.archive != nil {
		return c.smallestMemoryLimit
	}
	return c.sharedMemoryLimit
}

// spareDetails returns the memory that the details of messages take beyond their share.
func (c *master) spareDetails(all memoryTotals) int64 {
	return max(0, all.details-c.softMemoryLimit()/detailShareDivisor)
}

// freeMemory takes one step towards the limits on memory. Its cases are the order of eviction. It returns false if the
// limits are met, or if nothing is left to evict.
func (c *master) freeMemory() bool {
	all := c.local.totals()
	messages := c.local.tableNamed(DefaultName)
	isOverLimit := all.memory > all.raisedLimit(c.sharedMemoryLimit)

	if !c.writable { // A slave evicts only from the caches that are partly replicated.
		return isOverLimit && c.evictFromFullest(c.local.fullestTable(false))
	}

	isShort := all.memory > all.raisedLimit(c.softMemoryLimit())
	hasMessages := messages != nil
	needsSpareDetails := isShort && hasMessages && c.spareDetails(all) > 0
	switch {
	case needsSpareDetails && c.stripNext(messages):
		return true
	case isShort && all.evictableDiverged > c.divergedShare(all) && c.shrinkDiverged():
		return true
	case isShort && hasMessages && c.owesMemoryToDetails(messages, all):
		c.evict(messages, messages.messageToEvict())
		return true
	case c.evictSegment():
		return true
	case !isOverLimit:
		return false
	case all.finishedMessages > 0: // These are the messages beside maps, which go before the entries of the maps.
		c.evict(messages, messages.messageToEvict())
		return true
	}

	// The shares of details and diverged entries end when only the entries of maps are left to evict.
	fullest := c.local.fullestTable(true)
	if fullest != nil && !fullest.isMap() {
		return c.evictFromFullest(fullest)
	}
	if hasMessages && c.stripNext(messages) {
		return true
	}
	return c.shrinkDiverged() || c.evictFromFullest(fullest)
}

// shrinkDiverged frees some memory of diverged entries, if it can. The values of those in flight go first, because most
// only repeat a current entry.
func (c *master) shrinkDiverged() bool { return c.emptyDiverged() || c.evictDiverged() }

// divergedShare returns how much memory the diverged entries keep when memory is short. Together with the user's own
// entries and those in flight they leave the share of the messages free.
func (c *master) divergedShare(all memoryTotals) int64 {
	limit := c.sharedMemoryLimit
	return max(0, min(limit/divergedShareDivisor, withoutMessageShare(limit)-all.userEntries-all.inFlight))
}

// mayAdopt reports whether a former master's changes may add so much to the memory that is never evicted. They get the
// room that new work gets, so they cannot displace more of the finished messages than that can.
func (c *master) mayAdopt(growth int64) bool {
	all := c.local.totals()
	limit := all.raisedLimit(c.sharedMemoryLimit) - c.sharedMemoryLimit/growthShareDivisor
	return growth <= 0 || all.userEntries+all.inFlight+growth <= max(limit, c.userMemoryLimit())
}

// growthBy returns how much an entry that is never evicted adds to that memory, if it replaces the entry of its key.
func (t *table) growthBy(key string, value []byte) int64 {
	growth := entryMemory(len(key), len(value))
	if old := t.peek(key); old != nil && (old.inFlight || !old.isMessage) {
		growth -= old.memory()
	}
	return growth
}

// owesMemoryToDetails reports whether the finished messages of t have yet to give up their part of the details' share.
// If their number limits them, they are smaller than the archive, which would otherwise pay for all of that share.
func (c *master) owesMemoryToDetails(t *table, all memoryTotals) bool {
	limit := int64(t.messageLimit())
	owed := limit * (all.details - c.spareDetails(all)) / c.softMemoryLimit()
	return owed > 0 && int64(t.messages.finishedCount) > limit-owed
}

// evictFromFullest evicts the next entry of the table that fullestTable has returned. It returns false if t is nil.
func (c *master) evictFromFullest(t *table) bool {
	if t != nil {
		c.evict(t, t.victimForMemory())
	}
	return t != nil
}
