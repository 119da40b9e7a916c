package cache

import "strings"

// flightVersions has a version for the entries in flight of each page of slots; see agenda.Blocks. The version is the
// sum of their hashed record numbers, so the messages that pass through a busy master leave no trace in it. The table
// calls remove before each change of an entry, and add afterwards.
type flightVersions []uint64

// hasFlightVersion reports whether an entry, which may be nil, counts for the version of its page.
func hasFlightVersion(e *entry) bool {
	if e == nil || !e.inFlight {
		return false
	}
	return !isPart(e.key()) && !strings.HasPrefix(e.key(), runPrefix)
}

func (v *flightVersions) add(e *entry) {
	if !hasFlightVersion(e) {
		return
	}

	*v.of(e) += mixBits(e.recordNumber)
	if e.recordNumber == 0 { // All writes that are not replicated have this number.
		v.touch(e)
	}
}

func (v *flightVersions) remove(e *entry) {
	if hasFlightVersion(e) {
		*v.of(e) -= mixBits(e.recordNumber)
	}
}

// touch records a change that gives the entry no new record number.
func (v *flightVersions) touch(e *entry) {
	if hasFlightVersion(e) {
		*v.of(e)++
	}
}

// of returns the version of an entry's page.
func (v *flightVersions) of(e *entry) *uint64 {
	page := int(e.slot / slotsPerPage)
	for len(*v) <= page {
		*v = append(*v, 0)
	}
	return &(*v)[page]
}
