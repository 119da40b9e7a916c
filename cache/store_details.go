package cache

// detailMemory returns the part of an entry's memory that the details of its message take. e may be nil.
func (t *table) detailMemory(e *entry) int64 {
	if e == nil || t.stripper == nil {
		return 0
	}
	return withAllocatorWaste(int64(t.detailSizes[e.slot]))
}

// measureDetails notes the size of the details in the new value of e, and adds them to the table's totals.
func (t *table) measureDetails(e *entry) {
	if t.stripper == nil {
		return
	}

	for int(e.slot) >= len(t.detailSizes) {
		t.detailSizes = append(t.detailSizes, 0)
	}
	t.detailSizes[e.slot] = uint32(t.stripper.DetailSize(e.value()))
	t.accountDetails(e, 1)
}

// accountDetails adds an entry's details to the table's totals (sign = 1), or subtracts them (sign = -1). e may be nil.
func (t *table) accountDetails(e *entry, sign int64) {
	memory := sign * t.detailMemory(e)
	t.details += memory
	if memory != 0 && e.inFlight {
		t.inFlightDetails += memory
	}
}

// nextToStrip returns the oldest finished message that the search for details has not passed, or nil. It moves the
// search beyond that message.
func (t *table) nextToStrip() *entry {
	s := &t.slots
	if s.lastStripped == entryListHead && t.separatesMessages() {
		s.lastStripped = messageListHead
	}

	s.applyRecentUses()
	e := s.at(s.at(s.lastStripped).newer).entry
	if e != nil {
		s.lastStripped = e.slot
	}
	return e
}
