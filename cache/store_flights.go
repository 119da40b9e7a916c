package cache

import (
	"hash/maphash"
	"strings"
)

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

// workflowLoads counts the messages in flight of each workflow that has any. Its keys are the hashes of the names, so
// that counting allocates nothing.
type workflowLoads map[uint64]int32

var workflowSeed = maphash.MakeSeed()

// addFlight adds an entry to the version of its page and to the load of its workflow, if it is a message in flight.
func (t *table) addFlight(e *entry) {
	t.flightVersions.add(e)
	t.changeLoad(e, 1)
}

// removeFlight undoes addFlight. e may be nil.
func (t *table) removeFlight(e *entry) {
	t.flightVersions.remove(e)
	t.changeLoad(e, -1)
}

func (t *table) changeLoad(e *entry, change int32) {
	if !hasFlightVersion(e) {
		return
	}
	if t.workflowLoads == nil {
		t.workflowLoads = workflowLoads{}
	}

	hash := maphash.Bytes(workflowSeed, t.workflowOf(e))
	if n := t.workflowLoads[hash] + change; n == 0 {
		delete(t.workflowLoads, hash)
	} else {
		t.workflowLoads[hash] = n
	}
}

// isOfIdleWorkflow reports whether a value is a message whose workflow has none in flight. A run is no such message.
func (t *table) isOfIdleWorkflow(key string, value []byte) bool {
	workflowOf := t.workflowShares.workflowOf
	if workflowOf == nil || strings.HasPrefix(key, runPrefix) {
		return false
	}

	name := workflowOf(value)
	return len(name) > 0 && t.workflowLoads[maphash.Bytes(workflowSeed, name)] == 0
}
