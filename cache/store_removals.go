package cache

import "github.com/interlok-ha/interlok-ha/cache/internal/oplog"

// removalSlots is for how many missing keys a copy can remember the last change.
const removalSlots = 4096

// recentRemovals remembers when clients have last changed the keys that a copy lacks. The log in memory shows that too,
// but a busy master overwrites it within minutes. Finished messages are left out when they are evicted or expire, so
// they displace nothing here.
type recentRemovals struct {
	slots [removalSlots]removalSlot
	// knownAfter is the base of the snapshot from which the copy was built. Earlier removals are unknown.
	knownAfter uint64
}

// removalSlot has the last change of one key, and an upper bound for the keys that had the slot before.
type removalSlot struct {
	key         uint64 // the result of completionKey
	lastChange  uint64
	displacedAt uint64
}

// note remembers that record n has changed a key that is now missing.
func (r *recentRemovals) note(key, n uint64) {
	slot := &r.slots[key%removalSlots]
	if slot.key != key {
		*slot = removalSlot{key: key, displacedAt: max(slot.displacedAt, slot.lastChange)}
	}
	slot.lastChange = max(slot.lastChange, n)
}

// lastChange returns the last known record that has changed a missing key, or 0. A change that is not known has at most
// the number unknownUpTo.
func (r *recentRemovals) lastChange(key uint64) (n, unknownUpTo uint64) {
	slot := &r.slots[key%removalSlots]
	unknownUpTo = max(r.knownAfter, slot.displacedAt)
	if slot.key != key {
		return 0, unknownUpTo
	}
	return slot.lastChange, unknownUpTo
}

// divergedRemovalKey returns the key under which a former master's removal of a key is remembered. Such a removal is a
// change of the key, but does not show that this log has ended any work.
func divergedRemovalKey(key uint64) uint64 { return mixBits(key) }

// noteRemoval is called for record n, before that takes the key out of t. An eviction or an expiry is no change by a
// client, so the entry's last write counts in its place.
func (r *replica) noteRemoval(t *table, key string, op oplog.Op, n uint64) {
	switch op {
	case oplog.OpRemove:
		r.removals.note(completionKey(t.cacheIndex, key), n)
	case oplog.OpEvict, oplog.OpExpire:
		if e := t.peek(key); e != nil && e.finishedOrdinal == 0 {
			r.removals.note(completionKey(t.cacheIndex, key), e.recordNumber)
		}
	default:
	}
}
