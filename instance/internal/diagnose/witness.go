package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
)

// WitnessChecks words the findings of a snapshot of the database that has a vote. The argument doctor adds that
// subcommand to a remedy.
type WitnessChecks interface {
	// Problems reports why the database gives no vote.
	Problems(doctor finding.Part) []*finding.Draft
	// Advice reports what else its administrator should know.
	Advice(now time.Time, doctor finding.Part) []*finding.Draft
}

// witnessProblems returns why the witness database gives no vote. It returns nil if there is no such database.
func (f *Facts) witnessProblems() []*finding.Draft {
	if f.Witness == nil {
		return nil
	}
	return f.Witness.Problems(f.runDoctor)
}

// witnessFails includes the problems of the witness database, once this instance asks for votes.
func witnessFails(f *Facts, l *findings) {
	if f.View.State != heartbeat.StateListening {
		l.includeDrafts(f.witnessProblems())
	}
}

// adviseWitness includes the advice about the witness database.
func adviseWitness(f *Facts, l *findings) {
	if f.Witness != nil {
		l.includeDrafts(f.Witness.Advice(f.Now, f.runDoctor))
	}
}
