package diagnose

import "github.com/interlok-ha/interlok-ha/admin"

// adviseRestart reports edited settings. They are no problem, because every planned change passes through this state.
func adviseRestart(f *Facts, l *findings) {
	l.add(f.Edits != "", admin.AdviceRestartDue, "", "%s", f.Edits)
}
