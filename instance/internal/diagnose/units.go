package diagnose

import "github.com/interlok-ha/interlok-ha/admin"

// unitFails reports units that do not work, cannot be stopped, or could work on two machines.
func unitFails(f *Facts, l *findings) {
	for _, text := range f.UnitProblems {
		l.add(true, admin.ProblemUnit, text, "%s", text)
	}
	l.add(f.CutJobs != "", admin.ProblemUnit, "job", "%s; then run on %s: interlok-ha acknowledge",
		f.CutJobs, f.Settings.Name)
}
