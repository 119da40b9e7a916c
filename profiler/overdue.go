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
		sh := &p.shards[i]
		sh.mu.Lock()
		for id, m := range sh.open {
			if m.began < before && !m.flow.Stored() {
				ids = append(ids, id)
			}
		}
		sh.mu.Unlock()
	}
	return ids
}
