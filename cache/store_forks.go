package cache

import "slices"

// fork describes a log that has diverged from this copy's log.
type fork struct {
	lastCommonRecord uint64
	terms            []termSpan // the terms of the other log
}

// has reports whether the other log has the change o, if it reaches that far.
func (f fork) has(o *divergedEntry) bool {
	return len(f.terms) > 0 && termAt(f.terms, o.originalRecord) == o.term
}

// maxForks limits for how many terms a copy remembers the fork.
const maxForks = 4 * maxRememberedTerms

// noteFork remembers where another log has left this one. That log has the given terms, and ends with the record last.
// The fork stays valid for as long as this copy exists, because each term has only one log, and this log only grows.
func (r *replica) noteFork(lastCommonRecord uint64, terms []termSpan, last uint64) {
	if r.forks == nil || len(r.forks) >= maxForks {
		r.forks = map[Reign]fork{}
	}

	for _, span := range slices.Backward(terms) {
		if last <= lastCommonRecord {
			return
		}
		r.forks[span.term] = fork{lastCommonRecord, terms}
		last = span.firstRecord - 1
	}
}

// precedes reports whether the former master that made the change later had the change earlier in its log.
func (r *replica) precedes(earlier, later *divergedEntry) bool {
	return r.forks[later.term].has(earlier) && earlier.originalRecord < later.originalRecord
}
