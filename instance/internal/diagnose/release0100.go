package diagnose

import (
	"regexp"
	"strings"

	"github.com/interlok-ha/interlok-ha/election"
)

// Release 0.10.0 has fixed some sentences in which a cause and its remedy are joined. It stores one in the state
// directory, and has others in exported fields of election.View. Only this file takes them apart.

// causeOfStopTimeout returns the event in the stored sentence of Facts.StopTimeout, without its remedy.
func causeOfStopTimeout(text string) string {
	event, _, _ := strings.Cut(text, "; ")
	return event
}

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

// unitName matches the name of a unit at the beginning of the released text of a units.Problem.
var unitName = regexp.MustCompile(`^[^\s/]+\.(service|timer|socket|mount|path|target)\b`)
