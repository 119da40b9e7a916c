//go:build linux

package stored

import (
	"slices"
	"strings"
)

// A difference is something that today's code lists differently from the release that has stored it.
type difference struct {
	// outdated has the beginnings of the facts that only the release lists.
	outdated []string
	// added has the facts that only today's code lists.
	added listing
}

// differences has the intended differences, by the recording.
var differences = map[string]difference{
	// That release has listed a diverged entry in flight, but has not resumed its work.
	"f237660/pair": {added: listing{`entry missed inFlight=true "begun"`}},

	// That release cannot find the parent of a child whose id is shortened.
	"0.3.0/after-0.4.0": {
		outdated: []string{"parent "},
		added: listing{"parent sales/" + strings.Repeat("long-", 20) + "~26450ca7f550804d049c6bc4199ddd20/(sales)#1 " +
			"flow/bundles/" + strings.Repeat("long-", 138)},
	},

	// That release evicts a done message that the workflow is to remember, and does not notice the loss.
	"0.5.0/after-0.6.0": {added: listing{"finding retention-short payments"}},

	// That release marks a declined message as half done.
	"0.7.0/voters": {outdated: []string{"loose-end declines/"}},

	// That release stores a loose end, but does not list it.
	"0.6.0/voters": {added: listing{"loose-end doubts/done-doubt"}},

	// That release takes the checkpoint of the parts for an effect.
	"0.8.0/after-0.9.0": {
		outdated: []string{"effect corrections/retried-list (each)", "published retried-list (each)"},
		added:    listing{`parts corrections/retried-list {"done":3,"open":0,"rejected":1,"repeated":0}`},
	},
}

// applyTo returns what today's code has to list in place of a recorded listing.
func (d difference) applyTo(recorded listing) listing {
	for _, beginning := range d.outdated {
		recorded = slices.DeleteFunc(recorded, func(fact string) bool { return strings.HasPrefix(fact, beginning) })
	}
	return append(recorded, d.added...)
}
