package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// endOf returns when a term ended, or a time far in the future if the term has not ended.
func endOf(t admin.Term) time.Time {
	if t.To == nil {
		return time.Unix(1<<40, 0)
	}
	return t.To.Time
}

// merge combines the histories of several instances into one list of terms. A term gets the earliest start
// time in any history. Its end time comes from the most reliable source, in this order:
//
//   - the master's own history, which lacks the end after a crash or with a full disk
//   - an end that the master announced to its peers
//   - a crash that the master's helper process reported
//   - the latest end time in any other history
func merge(views []admin.History) []admin.Term {
	var byReliability [5][]admin.Term // terms by how reliable their end is: 4 is best
	for _, v := range views {
		for _, t := range v.Terms {
			rank := reliability(t, t.Instance == v.Instance)
			byReliability[rank] = append(byReliability[rank], t)
		}
	}

	// The most reliable record of a term is added first. The others only supply what it lacks.
	terms := []admin.Term{}
	for _, all := range slices.Backward(byReliability[:]) {
		slices.SortStableFunc(all, func(a, b admin.Term) int { return endOf(b).Compare(endOf(a)) })
		for _, a := range all {
			i := slices.IndexFunc(terms, func(b admin.Term) bool { return sameTerm(a, b) })
			if i < 0 {
				terms = append(terms, a)
				continue
			}

			t := &terms[i]
			if t.InFlight == 0 {
				t.Left = a.Left
			}
			if t.Instance == t.ID { // The source of t knew the master only by its id.
				t.Instance = a.Instance
			}

			t.Address = cmp.Or(t.Address, a.Address)
			t.Identity = cmp.Or(t.Identity, a.Identity)
			t.Worked = t.Worked || a.Worked
			t.IdleMs = max(t.IdleMs, a.IdleMs)
			if a.From.Before(t.From.Time) {
				t.From = a.From
			}
		}
	}

	slices.SortStableFunc(terms, func(a, b admin.Term) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), a.From.Compare(b.From.Time))
	})

	for i, t := range terms {
		if t.To != nil && t.Cause != "" {
			terms[i].GapMs = gapAfter(t, terms).Milliseconds()
		}
	}
	return terms
}

// gapAfter returns how long the cluster had no master after term t. The result is negative if terms overlap.
// It checks earlier terms too, because after a network split the older master may outlast the newer one.
func gapAfter(t admin.Term, terms []admin.Term) time.Duration {
	gap := time.Since(t.To.Time)
	for _, other := range terms {
		if endOf(other).After(t.To.Time) {
			gap = min(gap, other.From.Sub(t.To.Time))
		}
	}
	return max(gap, t.From.Sub(t.To.Time)) // two terms overlap for no longer than t lasted
}

// reliability rates how reliable a record of the end of a term is, from 0 (least) to 4. own is true for the master's
// own record, which is best unless it is unfinished or only notes a crash. Among the records of other instances, an end
// that the master announced comes first, then a reported crash, then a presumed end, and last an end without a cause.
func reliability(t admin.Term, own bool) int {
	switch {
	case own && t.To == nil: // the others can receive a resignation before the master has recorded it
		return 2
	case own && t.Cause != admin.CauseCrash:
		return 4
	case t.To != nil && t.Cause == "":
		return 0
	case t.To == nil || own || onlyPresumed(t.Cause):
		return 1
	case t.Cause == admin.CauseCrash:
		return 2
	}
	return 3
}

// onlyPresumed reports whether a term that ended by this cause is only presumed to have ended. After silence or a
// forced promotion, the old master may still be working.
func onlyPresumed(cause string) bool {
	return cause == admin.CauseSilence || cause == admin.CauseForced
}

// sameTerm reports whether two records describe the same term. With protocol 3.3 all epochs are 0, so two records of
// one master count as the same term if they overlap in time.
func sameTerm(a, b admin.Term) bool {
	if a.ID != b.ID || a.Epoch != b.Epoch {
		return false
	}
	return a.Epoch > 0 || (a.From.Before(endOf(b)) && b.From.Before(endOf(a)))
}
