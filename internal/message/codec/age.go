package codec

import "time"

// The time in an envelope is by the clock of the master that wrote it, which may be wrong. The age of its entry in the
// cache needs no clock, but begins anew at an import. So only what both agree on is certain.

// Ages returns the lesser and the greater of the two times since the last write, in milliseconds. inCache is the age of
// the entry. A stored time in the future is ignored.
func (m *Envelope) Ages(inCache time.Duration) (least, greatest int64) {
	cached := inCache.Milliseconds()
	stored := time.Now().UnixMilli() - m.Updated
	if stored < 0 {
		return cached, cached
	}
	return min(cached, stored), max(cached, stored)
}

// TermEnd describes the end of a master's term. It is zero if the term goes on, or if nothing is known of it.
type TermEnd struct {
	// At is by the clock of this machine. It is zero if it is not known.
	At time.Time
	// IsLatest says that no other term has ended since, so the present master counts the interrupted attempts.
	IsLatest bool
}

// TermEnds returns the end of the term in which an instance had an epoch. It must not block.
type TermEnds func(instance string, epoch uint64) TermEnd

// Of returns the end of the term in which the last attempt of a message or a run began. The function may be nil.
func (ends TermEnds) Of(m *Envelope) TermEnd {
	if ends == nil {
		return TermEnd{}
	}
	return ends(m.Instance, m.Epoch)
}

// InterruptedAt returns until when an attempt without a stored end is certain to have run, in ms since 1970 by the
// clock of its master. That is the end of its term, or else its last write. It returns 0 if that write may instead be a
// cancel that came long afterwards.
func (m *Envelope) InterruptedAt(inCache time.Duration, end TermEnd) int64 {
	age, _ := m.Ages(inCache)
	sinceEnd := time.Now().UnixMilli() - end.At.UnixMilli()

	switch {
	case !end.At.IsZero() && age > sinceEnd:
		return m.Updated + age - sinceEnd
	case m.State == InFlight:
		return m.Updated
	}
	return 0
}
