package history

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

// EndOfTerm returns the end of the term in which an instance had an epoch, as this instance saw it. A master that has
// only raised its epoch continues its term. isKnown is false if the history lacks the term.
func (h *History) EndOfTerm(instance string, epoch uint64) (end codec.TermEnd, isKnown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	first := len(h.Terms) - 1
	for first >= 0 && (h.Terms[first].Epoch != epoch || h.Terms[first].Instance != instance) {
		first--
	}
	if first < 0 {
		return end, false
	}

	// A new master begins its work a moment before the history ends the last term with the time of that election.
	var ends []time.Time
	for _, t := range h.Terms[first:] {
		if t.To == nil && !h.wonAt.IsZero() && h.Won > t.Epoch {
			ends = append(ends, h.wonAt)
		} else if t.To != nil && t.Cause != admin.CauseEpoch {
			ends = append(ends, t.To.Time)
		}
	}

	if len(ends) > 0 {
		end = codec.TermEnd{At: ends[0], IsLatest: len(ends) == 1}
	}
	return end, true
}
