package stuck

import (
	"math"
	"time"
)

// The rules compare each duration that grows with time through the methods of this file. These note the nearest limit
// that lies ahead, so a rule itself says when its result can change; see Verdict.HoldsFor.

// Forever is Verdict.HoldsFor of a verdict that time alone cannot change.
const Forever time.Duration = math.MaxInt64

// reaches reports whether elapsed, which grows with time, is at least limit.
func (m *Message) reaches(elapsed, limit time.Duration) bool {
	if elapsed >= limit {
		return true
	}

	m.untilNextLimit = min(m.untilNextLimit, limit-elapsed)
	return false
}

// exceeds reports whether elapsed, which grows with time, is more than limit.
func (m *Message) exceeds(elapsed, limit time.Duration) bool { return m.reaches(elapsed, limit+1) }
