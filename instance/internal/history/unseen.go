package history

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file records when an instance could not see who was master, so that such a time does not count as an outage.

// noteAbsence records in the newest term that this instance did not run between two times. The absence includes the
// following lease, because the instance needs that long to find out that there is no master. Several absences after one
// term are stored as one.
func (h *History) noteAbsence(from, to time.Time) {
	term := h.newestTerm()
	if term == nil {
		return
	}

	absence := spanIn(term, from, to.Add(h.cfg.Lease))
	if earlier := term.UnseenMs; earlier != (span{}) && earlier[1] > endOf(*term).Sub(term.From.Time).Milliseconds() {
		absence[0] = min(absence[0], earlier[0])
	}
	term.UnseenMs = absence
}

// noteFreeze records an absence if this process has stood still since its last observation.
func (h *History) noteFreeze(now time.Time) {
	if last := h.observed.at; !last.IsZero() && now.Sub(last) > h.cfg.Lease+h.cfg.Interval {
		h.noteAbsence(last, now)
	}
}

// mergeUnseen finds the time after one of the merged terms in which all instances that know that term were absent, and
// takes it out of the term's gap.
func mergeUnseen(term *admin.Term, terms []admin.Term, views []admin.History) {
	term.UnseenMs = span{}
	if term.To == nil {
		return
	}

	gap := spanIn(term, term.To.Time, term.To.Add(gapAfter(*term, terms)))
	unseen := gap
	for _, v := range views {
		for _, record := range v.Terms {
			// A record without a cause has missed the end. If it has no absence either, it says nothing about the gap.
			isInformative := record.To != nil && (record.Cause != "" || record.UnseenMs != span{})
			if !isInformative || !sameTerm(record, *term) {
				continue
			}
			if record.UnseenMs == (span{}) {
				return
			}

			shift := record.From.Sub(term.From.Time).Milliseconds()
			unseen = span{max(unseen[0], record.UnseenMs[0]+shift), min(unseen[1], record.UnseenMs[1]+shift)}
		}
	}

	if unseen[0] < unseen[1] {
		term.UnseenMs = unseen
		term.GapMs = (gap[1] - gap[0]) - (unseen[1] - unseen[0])
	}
}
