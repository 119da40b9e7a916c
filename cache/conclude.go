package cache

import "slices"

// Without a quorum, a cluster that starts again cannot prove that its log is complete. So the last master declares
// where its log ends, by adding the zero id to the slaves in sync. Each copy stores and passes on that list, also in
// releases up to 0.2.0, and the next term clears it. See PROTOCOL.md §6.7.

// Conclude is [Cache.Seal] for a master without a successor. Without Config.Quorum, and if a cache is synchronous, it
// first records in the log that nothing follows. See [Integrity].Concluded.
func (c *Cache) Conclude() Pos {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.cfg.Quorum {
		c.appendSyncSet(InstanceID{})
		c.wake()
	}
	return c.seal()
}

// concluded reports whether this log ends with the record of [Cache.Conclude].
func (r *replica) concluded() bool { return slices.Contains(r.inSync, InstanceID{}) }
