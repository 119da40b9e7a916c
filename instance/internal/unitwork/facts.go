package unitwork

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// This file has what the units report to the status and to the peers.

// Facts is a snapshot of the units and their jobs. Its methods are the checks that package diagnose runs. The tests of
// that package have an example of each finding.
type Facts struct {
	Settings *config.Settings
	Install  *finding.Installation // where advised settings are changed

	Members      []string        // real names of the listed units and their parts
	UnitProblems []units.Problem // the problems of the units in failover.workload.unit
	UnitAdvice   []units.Advice  // the advice about those units and their jobs that no operator has acknowledged
	CutJobs      []string        // the jobs of timers that were cut off, until an operator acknowledges that
}

// Facts returns a snapshot of the units and their jobs.
func (u *Work) Facts() *Facts {
	f := &Facts{Settings: u.cfg.Settings, Install: u.cfg.Install, CutJobs: u.jobs.CutOff()}
	if u.command != nil {
		f.UnitProblems = u.problems()
		f.Members = u.cfg.Driver.Members()
		f.UnitAdvice = u.advice()
	}
	return f
}

// problems returns each problem of the units.
func (u *Work) problems() []units.Problem {
	list := slices.Clone(u.cfg.Driver.Problems())

	if failure := u.failure.Load(); failure != nil && !units.HasProblem(list, *failure) {
		list = append(list, units.Problem{Text: *failure})
	}
	if s := u.state.Load(); s != nil && s.why != "" {
		list = append(list, units.Problem{Text: s.why})
	}
	if result, waits := u.command.AwaitsRestart(); waits {
		list = append(list, units.Problem{Text: "the units wait for their restart (" + result + ")"})
	}
	return list
}

// advice returns the advice about the units that no operator has acknowledged.
func (u *Work) advice() []units.Advice {
	seen := u.acknowledged.Load()
	all := slices.Concat(u.cfg.Driver.Advice(), u.jobs.adviseManualStop(), u.jobs.adviseRefusals(u.cfg.Target))
	return slices.DeleteFunc(all, func(a units.Advice) bool {
		return a.Kind != units.TimerDiffers && seen != nil && slices.Contains(*seen, a)
	})
}

// Acknowledge clears the reports about jobs, slow requests and a stop by hand. Advice about a timer stays until its
// cause is gone.
func (u *Work) Acknowledge() error {
	if u.command != nil {
		u.acknowledged.Store(new(u.cfg.Driver.Advice()))
		u.jobs.acknowledgeRefusals()
	}
	return u.jobs.Acknowledge()
}

// Removed returns the listed units that this instance no longer runs.
func (u *Work) Removed() []string {
	if u.command == nil {
		return nil
	}
	return u.cfg.Driver.Removed()
}

// AddToReport adds the runs of jobs and the last stop by hand to this instance's report for its peers.
func (u *Work) AddToReport(r *peerinfo.Report) {
	r.Jobs = u.jobs.OwnRuns()
	r.ManualStop = peerinfo.ManualStop(u.jobs.ManualStop())
}

// MergeReport stores what AddToReport has added on a peer.
func (u *Work) MergeReport(r peerinfo.Report) {
	u.jobs.MergeRuns(r.Jobs)
	u.jobs.MergeManualStop(units.ManualStop(r.ManualStop))
}
