package cache

// A finished message is what makes its id known, so a busy workflow must not evict all those of a quiet one. Half of
// the finished messages are therefore shared equally: eviction passes over the newest ones of each workflow.

// maxShares limits how many workflows have a share, because a name may contain an id.
const maxShares = 256

// shares numbers the finished messages of each workflow. Each copy does that by itself, in the order of the log.
type shares struct {
	workflowOf func(value []byte) []byte // nil: the table has no shares
	newest     map[string]*uint32        // for each workflow, the ordinal of its newest finished message
}

// number sets the ordinal of an entry that has just been written.
func (s *shares) number(e *entry) {
	if e.ordinal = 0; s.workflowOf == nil || e.inFlight {
		return
	}
	name := s.workflowOf(e.value())
	newest := s.newest[string(name)]
	if newest == nil {
		if len(name) == 0 || len(s.newest) == maxShares {
			return
		}
		newest = new(uint32)
		s.newest[string(name)] = newest
	}
	*newest++
	e.ordinal = *newest
}

// spares reports whether an entry is within the share of its workflow, in a list of the given length.
func (s *shares) spares(e *entry, length int) bool {
	if e == nil || e.ordinal == 0 {
		return false
	}
	newer := *s.newest[string(s.workflowOf(e.value()))] - e.ordinal
	return int64(newer) < int64(length/(2*len(s.newest)))
}

// nextEntry returns the finished entry to evict next, or nil.
func (t *table) nextEntry() *entry {
	for !t.hasMessages() && t.shares.spares(t.slots.oldest(), t.finished()) {
		t.slots.use(t.slots.oldest().slot)
	}
	return t.slots.oldest()
}

// nextMessage returns the finished message to evict next among those that count apart, or nil.
func (t *table) nextMessage() *entry {
	for e := t.slots.oldestMessage(); t.shares.spares(e, t.messages.doneCount); e = t.slots.oldestMessage() {
		t.slots.useMessage(e.slot)
	}
	return t.slots.oldestMessage()
}

// nextForMemory returns what to evict next for lack of memory: the next entry, or outside maps an older message.
func (t *table) nextForMemory() *entry {
	e := t.nextEntry()
	if t.maps != nil {
		return e
	}
	if m := t.nextMessage(); e == nil || m != nil && m.used <= e.used {
		return m
	}
	return e
}
