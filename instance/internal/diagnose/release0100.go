package diagnose

import (
	"regexp"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/finding"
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

// plain rewords a released cause for an administrator, and names this instance in it.
func (f *Facts) plain(cause string) finding.Phrase {
	return func() string {
		return strings.NewReplacer(
			"this instance", f.here(),
			"this machine", f.here(),
			"arrive here", "reach "+f.here(),
			"missing here", "missing on "+f.here(),
			"committed entries", "the latest entries",
			"be committed", "be saved",
			"stay in flight", "stay unfinished",
			"ended the term of", "took the master's role from",
		).Replace(cause)
	}
}

// gapRemedy matches the remedy at the end of the stored sentence of Facts.WorstGap.
var gapRemedy = regexp.MustCompile(`; failover\.delay=(\w+)( with failover\.retries=5)? would have outlasted it$`)

// splitGap returns the event in Facts.WorstGap, and the delay that it advises. That is 0 if it advises none.
func splitGap(text string) (event string, delay time.Duration, needsRetries bool) {
	match := gapRemedy.FindStringSubmatch(text)
	if match == nil {
		return text, 0, false
	}

	delay, _ = time.ParseDuration(match[1]) // An error gives 0.
	return strings.TrimSuffix(text, match[0]), delay, match[2] != ""
}
