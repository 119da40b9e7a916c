package profiler

import "time"

// OpenLongerThan returns the ids of the messages that have been in progress for more than d, in no particular order.
// It leaves out those of workflows made with [Stored].
func (p *Profiler) OpenLongerThan(d time.Duration) (ids []string) {
	if p == nil {
		return nil
	}
	before := time.Since(p.base) - d
	for i := range p.shards {
		ids = p.shards[i].appendBegunBefore(ids, before)
	}
	return ids
}

// appendBegunBefore appends the ids of the shard's open messages that began before the given time, which is counted
// from Profiler.Base. It leaves out those of workflows made with Stored.
func (sh *shard) appendBegunBefore(ids []string, before time.Duration) []string {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !sh.mayHaveUnstored { // this saves the loop, which is long if many runs of durable workflows are sleeping
		return ids
	}

	// The loop sets the flag again if it finds a message whose workflow was not made with Stored.
	sh.mayHaveUnstored = false
	for id, m := range sh.open {
		if m.workflow.Stored() {
			continue
		}
		sh.mayHaveUnstored = true
		if m.began < before {
			ids = append(ids, id)
		}
	}
	return ids
}
