package diagnose

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
)

// causeOfLack returns election.CommitView.Lacking without its remedy.
func causeOfLack(text string) string {
	cause, _, _ := strings.Cut(text, ": ")
	return cause
}

// causeOfMissingVotes returns election.View.NoMajority without its remedy, and whether a forced promotion may help.
func causeOfMissingVotes(text string) (cause string, forceHelps bool) {
	return strings.CutSuffix(text, election.ByForce)
}

// votesHeard returns the first clause of election.View.NoMajority, such as "1 vote is heard".
func votesHeard(text string) string {
	heard, _, _ := strings.Cut(text, ",")
	return heard
}
