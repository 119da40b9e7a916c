package cache

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// Without a quorum, both sides of a split may have worked on one message or run. Its owner compares the two versions.
// The owner has the master's version in memory during an attempt, so a verdict that changes anything has to wait until
// that ends. The key is contested meanwhile. Its diverged entry stays pending, so a takeover does not lose it.

// contestPoll is how often the master checks whether the owner of a contested key is idle.
const contestPoll = 20 * time.Millisecond

// SetOwner implements [cachetypes.Amender].
func (n amender) SetOwner(ofRuns bool, owner cachetypes.Owner) {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	if n.name == DefaultName && !n.cache.rule.needsQuorum {
		n.cache.owners[ofRuns] = owner
	}
}

// IsContested implements [cachetypes.Amender].
func (n amender) IsContested(key string) bool {
	if !n.cache.hasContests.Load() {
		return false
	}

	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	return n.name == DefaultName && n.cache.contested[key] != nil
}

// ownerOf returns the owner of the message or run with this key, or nil.
func (c *divergedAdopter) ownerOf(key string) cachetypes.Owner {
	return c.owners[c.cfg.Format.belongsToRun(key)]
}

// settleByOwner settles o by the verdict of its owner, or keeps the pending entry offered until that owner is idle. It
// returns false if the ordinary rules apply.
func (c *divergedAdopter) settleByOwner(t *table, o, offered *divergedEntry) bool {
	verdict := c.verdictOn(t, o)
	if verdict == nil {
		return false
	}

	if (verdict.IsLost || len(verdict.Writes) > 0) && c.idleKey != o.key {
		c.contest(offered)
	} else {
		c.applyVerdict(t, o, verdict)
	}
	return true
}

// verdictOn lets the owner of o compare it with the master's version. It returns nil if the ordinary rules apply.
func (c *divergedAdopter) verdictOn(t *table, o *divergedEntry) *cachetypes.Verdict {
	owner := c.ownerOf(o.key)
	hasOwner := owner != nil && o.table == DefaultName && t.encodesMessage(o.key, o.value)
	if !hasOwner || !c.settlesChangesOf(t) || c.isSuperseded(o) {
		return nil
	}

	ours := cachetypes.Side{IsUnchanged: c.historyOf(t, o) == keyUnchanged}
	ours.Part = func(key string) []byte { return valueOrNil(t.peek(t.messageKey(key))) }
	theirs := cachetypes.Side{Value: o.value, Part: func(key string) []byte { return c.partOf(t, o, key) }}
	if ours.IsUnchanged && !o.inFlight && !o.workCompleted {
		return nil
	}

	if current := t.peek(t.keyOfDiverged(o)); current != nil {
		removed, _ := c.local.removals.lastChange(completionKey(t.cacheIndex, o.key))
		ours.Value = current.value()
		ours.WasRemoved = removed > c.local.forks[o.term].lastCommonRecord
		return owner.Compare(ours, theirs)
	}

	// The master lacks the key. Unless o is revived, only the archive can show that no progress is lost.
	if o.inFlight && !c.wasCompleted(t, o) && !c.mayHaveCompleted(t, o) {
		ours.IsMissing = true
		return owner.Compare(ours, theirs)
	}

	_, ours.Value = c.archivedSinceFork(o)
	ours.IsArchived = true
	if isRemembered, _ := c.wouldArchive(o); !isRemembered || c.cfg.Format.isAwaited(o.key) {
		return nil
	}
	return owner.Compare(ours, theirs)
}

// valueOrNil returns the value of an entry, which may be nil.
func valueOrNil(e *entry) []byte {
	if e == nil {
		return nil
	}
	return e.value()
}

// partOf returns the value that a part has had in the log of o, or nil if that is unknown. A former master sends the
// parts that differ from this master's, and they come before the record that refers to them.
func (c *divergedAdopter) partOf(t *table, o *divergedEntry, key string) []byte {
	fork := c.local.forks[o.term]
	current := t.peek(t.messageKey(key))
	for _, span := range slices.Backward(append(slices.Clip(fork.terms), termSpan{term: o.term})) {
		part := c.local.diverged[divergedID{o.table, key, span.term}]
		if part == nil || (part.term != o.term && !fork.has(part)) {
			continue
		}

		// A settled part has no value. It is the master's if that is from before the fork, or was adopted.
		written := current.version().Seq
		if !part.dropped || (written > fork.lastCommonRecord && written != part.appliedAsRecord) {
			return part.value
		}
		break
	}
	return valueOrNil(current)
}

// applyVerdict carries out a verdict on o, and logs o. It stays listed if it is lost, or while its work goes on.
func (c *divergedAdopter) applyVerdict(t *table, o *divergedEntry, v *cachetypes.Verdict) {
	var growth int64
	for _, w := range v.Writes {
		if w.InFlight {
			growth += t.growthBy(t.messageKey(w.Key), w.Value)
		}
	}
	if !c.mayAdopt(growth) {
		v = &cachetypes.Verdict{IsLost: true}
	}

	if v.ListsOurs {
		o.value = bytes.Clone(t.peek(t.keyOfDiverged(o)).value())
		o.isUnacknowledged = false
	}
	for _, w := range v.Writes {
		c.writeForDiverged(t, t.messageKey(w.Key), w.Value, c.now(), w.InFlight)
	}

	current := t.peek(t.keyOfDiverged(o))
	o.isLost = v.IsLost && !o.isUnacknowledged
	if current == nil || !current.inFlight {
		o.inFlight = false // A later master must not revive it.
		c.dropDivergedInFlight(t, o.key)
		c.roomFreed.broadcast()
	}

	hasRoom := t.divergedCount < maxDiverged || c.evictDiverged()
	if hasRoom && (o.inFlight || v.IsLost) {
		c.appendDiverged(t, o)
	} else {
		c.appendTombstone(t, o)
	}
}

// contest keeps o pending until its owner is idle.
func (c *divergedAdopter) contest(o *divergedEntry) {
	c.pendingDiverged[o.divergedID] = o
	if key := strings.TrimSuffix(o.key, alternateKeySuffix); c.contested[key] == nil {
		c.contested[key] = o
	}

	if !c.hasContests.Swap(true) {
		time.AfterFunc(0, c.settleContested)
	}
}

// settleContested settles the contested keys whose owners are idle, and repeats that until none is left. It locks c.mu,
// but not while it calls an owner, because an owner's lock comes before the cache's.
func (c *divergedAdopter) settleContested() {
	c.mu.Lock()
	defer c.mu.Unlock()

	for key, o := range maps.Clone(c.contested) {
		owner := c.ownerOf(key)
		c.mu.Unlock()
		owner.WhileIdle(key, func() bool { return c.settleIdle(key, o) })
		c.mu.Lock()
	}

	c.evictAfterAdoption()
	c.reportSettled()
	if !c.writable {
		clear(c.contested)
	}

	c.hasContests.Store(len(c.contested) > 0)
	if len(c.contested) > 0 {
		time.AfterFunc(contestPoll, c.settleContested)
	}
}

// settleIdle settles a contested key, and reports whether that has changed its entry. It locks c.mu.
func (c *divergedAdopter) settleIdle(key string, o *divergedEntry) (hasWritten bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.contested, key)
	if !c.writable {
		return false
	}

	before := c.local.log.Last()
	c.idleKey = o.key
	c.logDiverged(c.claimPending([]*divergedEntry{o}))
	c.idleKey = ""
	c.wakeReaders()

	t := c.local.tableNamed(DefaultName)
	return t.peek(t.messageKey(key)).version().Seq > before
}
