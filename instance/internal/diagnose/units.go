package diagnose

import (
	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/units"
)

// unitFails reports units that do not work, cannot be stopped, or could work on two machines.
func unitFails(f *Facts, l *findings) {
	for _, text := range f.UnitProblems {
		l.add(true, admin.ProblemUnit, text, "%s", text)
	}
	l.add(f.CutJobs != "", admin.ProblemUnit, "job", "%s; then run on %s: interlok-ha acknowledge",
		f.CutJobs, f.Settings.Name)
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
		l.add(true, unitAdviceCodes[a.Kind], a.Unit, "%s", a.Text)
	}
}
