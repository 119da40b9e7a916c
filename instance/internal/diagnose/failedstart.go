package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// adviseFailedStarts names the slaves on which the service has failed, and has not worked since. Such a slave looks
// ready once its pause is over. A master is left out, because the status shows whether its service works.
func adviseFailedStarts(f *Facts, l *findings) {
	if !f.isMaster() {
		f.adviseFailedStart(l, f.here(), f.FailedStarts[f.ID])
	}
	for _, p := range f.View.Peers {
		if f.isLive(p) && !roles.IsMaster(p.State) {
			f.adviseFailedStart(l, p.Name, f.FailedStarts[p.ID])
		}
	}
}

func (f *Facts) adviseFailedStart(l *findings, name string, failure peerinfo.FailedStart) {
	if failure.Time.IsZero() {
		return
	}

	// A witness does not know the units whose log has the error.
	findError := statusOn(name)
	if f.Settings.Election.Candidate {
		findError = f.repairServiceOn(name)
	}

	l.report(true, finding.StartFailed, name,
		"The service has failed to start on the slave %.64q: %s.", name, escape.Text(failure.Cause, "")).
		Explain("That was at %s. It has not worked there since, so the next takeover may fail too.",
			failure.Time.Local().Format(time.RFC3339)).
		With(findError).
		Remedy("Then move the service there. This advice ends once it works.").
		Risk("The service is down while it moves.").
		Run(finding.Master, shell.Interlok("switchover --to", name)).
		Remedy("Or clear this advice on all machines without that test.").
		Risk("That also clears the other reports of past events on that machine.").
		Run(name, shell.Interlok("acknowledge"))
}
