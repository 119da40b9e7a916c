package diagnose

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/units"
)

// unitFails reports units that do not work, cannot be stopped, or could work on two machines.
func unitFails(f *Facts, l *findings) {
	for _, text := range f.UnitProblems {
		cause, _, _ := strings.Cut(text, setupHint)
		l.add(true, admin.ProblemUnit, text, "%s", text).
			Reword("A systemd unit of the service has a problem.").
			Explain("Cause: %s", cause).
			Remedy("Look at the state and the log of the units, and fix that cause.").
			Run(f.here(), "systemctl status", finding.Operands(f.Settings.Units...)...).
			If(cause != text).
			With(f.setUpUnits)
	}

	l.add(f.CutJobs != "", admin.ProblemUnit, "job", "%s; then run on %s: interlok-ha acknowledge",
		f.CutJobs, f.Settings.Name).
		Reword("The job of a timer was cut off when the service stopped here.").
		Remedy("Check what the job has left unfinished. To prevent this, drain a machine before you reboot it.").
		With(startJobs(f.CutJobs)).
		With(f.acknowledge)
}

var unitAdviceCodes = map[units.AdviceKind]string{
	units.JobFailed:     admin.AdviceJobFailed,
	units.JobSkipped:    admin.AdviceJobSkipped,
	units.TimerDiffers:  admin.AdviceTimerDiffers,
	units.SystemdSlow:   admin.AdviceSystemdSlow,
	units.StoppedByHand: admin.AdviceUnitStopped,
}

// adviseUnits reports the advice about units, such as a job that has failed, or a daemon that was stopped by hand.
func adviseUnits(f *Facts, l *findings) {
	for _, a := range f.UnitAdvice {
		l.add(true, unitAdviceCodes[a.Kind], a.Unit, "%s", a.Text).
			With(func(d *finding.Draft) { f.explainUnit(d, a) })
	}
}

// explainUnit words the advice about a unit for people. It keeps the clause of the text that has the time.
func (f *Facts) explainUnit(d *finding.Draft, a units.Advice) {
	fact, rest := clauses(a.Text)
	switch a.Kind {
	case units.JobFailed:
		fact, _, _ = strings.Cut(fact, ": ")
		d.Reword("%s", capital(fact)).
			Remedy("Find the error in its log, and fix it.").
			Run(f.here(), "journalctl -n 50 -u", a.Unit).
			With(startJobs(a.Text))
	case units.JobSkipped:
		d.Reword("The job %s may have been skipped.", a.Unit).
			Explain("%s", capital(fact)).
			Remedy("Check whether it has run.").
			Run("the former master", "journalctl -n 50 -u", a.Unit).
			With(startJobs(a.Text))
	case units.SystemdSlow:
		d.Reword("A request to systemd took very long.").
			Explain("%s", capital(fact)).
			Remedy("Check whether polkit reported a runaway script at that time.").
			Run(f.here(), "journalctl -n 50 -u polkit").
			With(f.acknowledge)
	case units.StoppedByHand:
		_, fact, _ = strings.Cut(fact, ": ")
		d.Reword("A master gave up its role, because %s was stopped.", a.Unit).
			Explain("%s", fact).
			Remedy("Make deployments and certbot's hooks switch interlok-ha's maintenance mode on before they stop " +
				"the service, and off after they have started it.").
			With(f.acknowledge)
	default:
		d.Reword("%s behaves differently in the cluster.", a.Unit).Explain("Cause: %s", fact)
		if strings.Contains(a.Text, setupHint) {
			f.setUpUnits(d)
			return
		}

		remedy, _, _ := strings.Cut(rest, ", and for now")
		d.Remedy("%s", capital(remedy)).With(startJobs(a.Text))
	}
}

// startJobs advises starting the jobs that end a text about units, if there are any. The text has quoted their names,
// which contain neither spaces nor quotes.
func startJobs(text string) func(*finding.Draft) {
	return func(d *finding.Draft) {
		_, quoted, found := strings.Cut(text, "systemctl start ")
		jobs := strings.Fields(strings.NewReplacer("'", "", `\\`, `\`).Replace(quoted))

		d.If(found).Remedy("If the job still has to run, start it.").
			Risk("It repeats any work that an earlier run has done.").
			Run(finding.Master, "systemctl start", finding.Operands(jobs...)...)
	}
}

// setupHint is in each text about units whose remedy is to set them up again.
const setupHint = "; as root: interlok-ha unit setup "

// setUpUnits advises preparing the units for the cluster.
func (f *Facts) setUpUnits(d *finding.Draft) {
	d.Remedy("As root, prepare the units for the cluster.").
		Run(f.here(), "interlok-ha unit setup", finding.Operands(f.Settings.Units...)...)
}
