package cache

import (
	"slices"
	"strings"
)

// Versions implements agenda.Blocks.
func (r agendaReader) Versions() []uint64 {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()

	r.cache.adoptPendingDiverged()
	return slices.Clone(r.table().flightVersions)
}

// Keys implements agenda.Blocks.
func (r agendaReader) Keys(block int) (keys []string, version uint64, isVisible bool) {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()

	t := r.table()
	if block >= len(t.flightVersions) { // A snapshot has replaced the table.
		return nil, 0, true
	}

	isVisible = true
	for i := range slotsPerPage {
		if e := t.slots.pages[block][i].entry; hasFlightVersion(e) {
			keys = append(keys, strings.Clone(e.key()))
			isVisible = isVisible && r.cache.hiddenWrites.committedVersion(t, e.key()) == nil
		}
	}
	return keys, t.flightVersions[block], isVisible
}
