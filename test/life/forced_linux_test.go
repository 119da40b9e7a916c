package life

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// forcedPromotion is an operator's order that makes a host master without a majority. It holds for one term.
type forcedPromotion struct {
	host *host
	// faultsBefore is how many faults of the step had begun when the order was given.
	faultsBefore int
}

// repeatForcedPromotion gives the order again if a fault has ended the forced term, as docs/recover.md says. A forced
// term that ends without a fault is not renewed, so that the life fails.
func (l *life) repeatForcedPromotion() {
	f := l.forced
	if f == nil || l.hits == f.faultsBefore || len(l.active) > 0 {
		return
	}

	s := f.host.status
	if s == nil || s.Master != nil || !slices.ContainsFunc(s.Problems, is(admin.ProblemQuorumLost)) {
		return
	}

	if l.run(f.host, "promote", "--force", "--yes") {
		f.faultsBefore = l.hits
	}
}
