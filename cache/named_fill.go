package cache

import "github.com/interlok-ha/interlok-ha/internal/archive"

func init() {
	archive.FillOf = func(named any) (int, int64, int64) { return named.(*Named).fill() }
	archive.CanGrow = func(named any, factor int64) bool { return named.(*Named).canGrow(factor) }
}

// fill implements [archive.FillOf].
func (n *Named) fill() (finished int, bytes, maxBytes int64) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	t, all := n.table(), n.c.local.totals()
	finished = t.messages.finishedCount
	if t.maps == nil && t.maxMessages == 0 { // messages share their limit with the other entries
		finished = t.finishedNonMessages()
	}
	return finished, all.memory - all.mapEntries, n.c.sharedMemoryLimit - all.mapEntries
}
