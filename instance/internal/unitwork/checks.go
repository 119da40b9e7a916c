package unitwork

import (
	"cmp"
	"regexp"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

// unitName matches the name of a unit at the beginning of a text.
var unitName = regexp.MustCompile(`^[^\s/]+\.(service|timer|socket|mount|path|target)\b`)

// Problems reports units that do not work, cannot be stopped, or could work on two machines.
func (f *Facts) Problems() (all []*finding.Draft) {
	for _, p := range f.UnitProblems {
		cause := cmp.Or(p.SetupCause, p.Text)

		// The text can be any error of systemd, so only a unit's name is looked for in it.
		concerned := f.RealUnits()
		which := "A systemd unit of the service"
		if name := unitName.FindString(cause); name != "" {
			concerned = []string{name}
			which = "The unit " + strconv.Quote(name)
		}

		d := finding.Describe(admin.ProblemUnit, p.Text, "%s has a problem on %q: %s.", which, f.here(), f.plain(cause))
		d.If(p.SetupCause != "").With(f.setUpUnits)
		d.Remedy("Look at its state and its log, and fix that cause.").
			Run(f.here(), shell.Systemctl("status", shell.Operands(concerned...)...))
		all = append(all, d)
	}

	if len(f.CutJobs) > 0 {
		all = append(all, f.cutJobs())
	}
	return all
}

// Failures returns the sentence of each problem of the units, which is also the subject of its finding.
func (f *Facts) Failures() (texts []string) {
	for _, p := range f.UnitProblems {
		texts = append(texts, p.Text)
	}
	return texts
}

// cutJobs words the problem that jobs were cut off.
func (f *Facts) cutJobs() *finding.Draft {
	return finding.Describe(admin.ProblemUnit, "job",
		"The job of a timer was cut off when the service stopped on %q.", f.here()).
		Explain("A handover waits at most %v for a job, and a reboot without a drain does not wait.",
			f.Settings.JobLimit()).
		Remedy("Check what the job has left unfinished.").
		Run(f.here(), finding.WithUnits(shell.Journalctl("-n 50"), f.CutJobs)).
		Remedy("Allow the time of your longest job, such as %v on each machine, and restart the instances in turn. "+
			"Drain a machine before you reboot it.",
			f.Install.Value("failover.workload.job.timeout",
				max(time.Hour, min(2*f.Settings.JobLimit(), 24*time.Hour)))).
		With(startJobs(f.CutJobs...)).
		With(finding.Acknowledge(f.here()))
}

var unitAdviceCodes = map[units.AdviceKind]string{
	units.JobFailed:     admin.AdviceJobFailed,
	units.JobSkipped:    admin.AdviceJobSkipped,
	units.TimerDiffers:  admin.AdviceTimerDiffers,
	units.SystemdSlow:   admin.AdviceSystemdSlow,
	units.StoppedByHand: admin.AdviceUnitStopped,
}

// Advice reports the advice about units, such as a job that has failed, or a daemon that was stopped by hand.
func (f *Facts) Advice() (all []*finding.Draft) {
	for _, a := range f.UnitAdvice {
		all = append(all, f.adviseUnit(a))
	}
	return all
}

// adviseUnit words the advice about one unit.
func (f *Facts) adviseUnit(a units.Advice) *finding.Draft {
	report := func(summary string, args ...any) *finding.Draft {
		return finding.Describe(unitAdviceCodes[a.Kind], a.Unit, summary, args...)
	}

	switch a.Kind {
	case units.JobFailed:
		return report("The job %q has failed on %q.", a.Unit, f.here()).
			Explain("%s", f.plain(finding.Capital(a.Fact))).
			Remedy("Find the error in its log, and fix it.").
			Run(f.here(), shell.Journalctl("-n 50 -u", a.Unit)).
			With(startJobs(a.Job))
	case units.JobSkipped:
		return report("The job %q may have been skipped.", a.Unit).
			Explain("%s", f.plain(finding.Capital(a.Fact))).
			Remedy("Check whether it has run.").
			Run("the former master", shell.Journalctl("-n 50 -u", a.Unit)).
			With(startJobs(a.Job))
	case units.SystemdSlow:
		return report("A request to systemd took very long: %s.", f.plain(a.Fact)).
			Remedy("Look for \"runaway script\" in the log of polkit, which authorizes these requests. "+
				"If it is not there, check the machine's load at that time.").
			Run(f.here(), shell.Journalctl("-n 50 -u polkit")).
			With(finding.Acknowledge(f.here()))
	case units.StoppedByHand:
		return report("A master gave up its role, because %q was stopped.", a.Unit).
			Explain("%s", a.Fact).
			Remedy("If a script stops the service, as a deployment or certbot may, have it run `%s` first. "+
				"Once the service runs again, it has to run `%s`.",
				shell.Interlok("maintenance on"), shell.Interlok("maintenance off")).
			With(finding.Acknowledge(f.here()))
	default:
		d := report("The timer %q behaves differently in the cluster: %s.", a.Unit, a.Fact)
		if a.Job == "" {
			f.setUpUnits(d)
			return d
		}

		return d.Remedy("Add a line such as OnActiveSec=1min to the section [Timer], which starts the first run.").
			Run("each machine", shell.Systemctl("edit", shell.Operands(a.Unit)...)).With(startJobs(a.Job))
	}
}

// startJobs advises starting the jobs of timers by hand.
func startJobs(jobs ...string) finding.Part {
	return func(d *finding.Draft) {
		d.Remedy("If the job still has to run, start it.").
			Risk("It repeats any work that an earlier run has done.").
			Run(finding.Master, shell.Systemctl("start", shell.Operands(jobs...)...))
	}
}

// setUpUnits advises preparing the units for the cluster.
func (f *Facts) setUpUnits(d *finding.Draft) {
	d.Remedy("As root, prepare the units for the cluster.").
		Run(f.here(), shell.Interlok("unit setup", shell.Operands(f.Settings.Units...)...))
}

// RealUnits returns the units of the service as the journal names them. It has nothing under an alias, and the errors
// of a group are under the names of its parts.
func (f *Facts) RealUnits() []string {
	if len(f.Members) == 0 {
		return f.Settings.Units
	}
	return f.Members
}

// here returns the place of a command that has to run on this instance's machine.
func (f *Facts) here() string { return f.Settings.Name }

func (f *Facts) plain(cause string) finding.Phrase { return finding.Plain(f.here(), cause) }
