package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file records when the service did not work although there was a master.

// A term stores the times of at most maxOutagesPerTerm outages, and only the newest termsWithOutages terms keep them.
// The other outages still count in the term's idle time.
const maxOutagesPerTerm, termsWithOutages = 50, 50

// span is the beginning and the end of an outage, in milliseconds after the beginning of its term.
type span = [2]int64

// observation says whether the service was down at some time.
type observation struct {
	at     time.Time
	isDown bool
}

// RecordOutage records whether the service is down now. Call it once per Config.Interval.
func (h *History) RecordOutage(isDown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	now := time.Now()
	h.noteFreeze(now)
	if term := h.newestTerm(); term != nil && term.To == nil {
		if isDown {
			addOutage(term, h.unobservedSince(now), now)
		}
		if isDown != h.observed.isDown {
			h.saveOutages(term)
		}
	}
	h.observed = observation{now, isDown}
}

// unobservedSince returns the beginning of the time for which an observation at the time now counts. An instance that
// was frozen does not know what happened meanwhile.
func (h *History) unobservedSince(now time.Time) time.Time {
	if now.Sub(h.observed.at) > h.cfg.Lease {
		return now.Add(-h.cfg.Interval)
	}
	return h.observed.at
}

// RecordFailedCheck records that this master's service has been down since a health check began. The check of a service
// that hangs fails only after its timeout.
func (h *History) RecordFailedCheck(began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if term := h.ownOpenTerm(); term != nil {
		h.observed = observation{time.Now(), true}
		addOutage(term, began, h.observed.at)
		h.saveOutages(term)
	}
}

// downOn returns the id of this instance if it is master and its service is down, and otherwise "".
func (h *History) downOn() string {
	term := h.ownOpenTerm()
	if term == nil || !h.observed.isDown {
		return ""
	}

	// An observation from before the term describes the former master, or the time without one.
	if h.observed.at.Before(term.From.Time) {
		return ""
	}
	return term.ID
}

// ownOpenTerm returns the newest term if it belongs to this instance and has not ended, and otherwise nil.
func (h *History) ownOpenTerm() *admin.Term {
	term := h.newestTerm()
	if term == nil || term.To != nil || term.ID != h.cfg.ID.String() {
		return nil
	}
	return term
}

// saveOutages saves the history when an outage begins or ends. A health check can flap for weeks, so a term with many
// outages is saved at most once a minute.
func (h *History) saveOutages(term *admin.Term) {
	if len(term.OutagesMs) < maxOutagesPerTerm || time.Since(h.outagesSavedAt) >= time.Minute {
		h.outagesSavedAt = time.Now()
		h.queueSave()
	}
}

// recordTakeover records the time between this instance's election and the start of its work. Its own record of the
// term begins after that time, but those of its peers begin before.
func (h *History) recordTakeover() {
	term := h.newestTerm()
	if !h.wonAt.IsZero() && term.From.Sub(h.wonAt) > h.cfg.Interval {
		term.OutagesMs = unite(term.OutagesMs, spanIn(term, h.wonAt, term.From.Time))
	}
	h.wonAt = time.Time{}
}

// endOutages fits the outages of a term to its end, which may lie before or after the last observation.
func (h *History) endOutages(term *admin.Term) {
	end := term.To.Time
	if h.observed.isDown && h.observed.at.After(term.From.Time) {
		addOutage(term, h.unobservedSince(end), end)
	}
	if all := term.OutagesMs; len(all) > 0 {
		setOutages(term, clip(all, span{all[0][0], end.Sub(term.From.Time).Milliseconds()}))
	}

	for i := range len(h.Terms) - termsWithOutages {
		h.Terms[i].OutagesMs = nil
	}
}

// addOutage adds to a term the part of an outage that lies after the term's beginning.
func addOutage(term *admin.Term, from, to time.Time) {
	outage := spanIn(term, from, to)
	outage[0] = max(0, outage[0])
	setOutages(term, unite(term.OutagesMs, outage))

	// The shortest outage is dropped, but never the newest, which may still grow.
	if all := term.OutagesMs; len(all) > maxOutagesPerTerm {
		shortest := slices.MinFunc(all[:len(all)-1], func(a, b span) int { return cmp.Compare(a[1]-a[0], b[1]-b[0]) })
		term.OutagesMs = slices.DeleteFunc(all, func(s span) bool { return s == shortest })
	}
}

// setOutages replaces the outages of a term, and corrects its idle time by the difference.
func setOutages(term *admin.Term, all []span) {
	term.IdleMs += idleMs(all) - idleMs(term.OutagesMs)
	term.OutagesMs = all
}

// mergeOutages sets the outages of a merged term to those that any instance has recorded.
func mergeOutages(term *admin.Term, views []admin.History, lease time.Duration) {
	var all []span
	var lastHeard *admin.Term // This is the record of the slave that has followed the master for longest.
	for _, v := range views {
		for i, record := range v.Terms {
			if !sameTerm(record, *term) {
				continue
			}

			shift := record.From.Sub(term.From.Time).Milliseconds()
			for _, s := range record.OutagesMs {
				all = append(all, span{s[0] + shift, s[1] + shift})
			}

			isLater := lastHeard == nil || endOf(record).After(endOf(*lastHeard))
			if record.Instance != v.Instance && isLater {
				lastHeard = &v.Terms[i]
			}
		}
	}

	all = unite(all, silentEnd(term, lastHeard, lease))
	term.OutagesMs = clip(all, spanIn(term, term.From.Time, endOf(*term)))
	term.IdleMs = max(term.IdleMs, idleMs(term.OutagesMs))
}

// silentEnd returns the time at the end of a term in which the master was frozen or cut off. Such a master counts its
// term until its lease ends. If it went on for much longer, it was the slave that was cut off.
func silentEnd(term, ofSlave *admin.Term, lease time.Duration) span {
	fellSilent := ofSlave != nil && ofSlave.To != nil && ofSlave.Cause == admin.CauseSilence
	if !fellSilent || endOf(*term).Sub(ofSlave.To.Time) > 2*lease {
		return span{}
	}

	silence := spanIn(term, ofSlave.To.Time, endOf(*term))
	silence[1] += min(0, term.GapMs) // The next master may have begun before this term ended.
	return silence
}

// spanIn converts two times to a span of a term.
func spanIn(term *admin.Term, from, to time.Time) span {
	return span{from.Sub(term.From.Time).Milliseconds(), to.Sub(term.From.Time).Milliseconds()}
}

// unite returns a new, sorted list of separate spans that cover the given ones.
func unite(spans []span, another span) (united []span) {
	sorted := append(slices.Clone(spans), another)
	slices.SortFunc(sorted, func(a, b span) int { return cmp.Compare(a[0], b[0]) })

	for _, s := range sorted {
		if last := len(united) - 1; last >= 0 && s[0] <= united[last][1] {
			united[last][1] = max(united[last][1], s[1])
		} else if s[0] < s[1] {
			united = append(united, s)
		}
	}
	return united
}

// clip returns a new list with the parts of the spans that lie within the bounds.
func clip(spans []span, bounds span) (inside []span) {
	for _, s := range spans {
		if part := (span{max(s[0], bounds[0]), min(s[1], bounds[1])}); part[0] < part[1] {
			inside = append(inside, part)
		}
	}
	return inside
}

// idleMs returns how much time the spans cover after the beginning of their term.
func idleMs(spans []span) (sum int64) {
	for _, s := range spans {
		sum += max(0, s[1]) - max(0, s[0])
	}
	return sum
}
