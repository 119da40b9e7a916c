package diagnose

import (
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
)

// slowSync is the time from which a sync is a problem. A healthy disk stays far below it, even under load.
const slowSync = time.Second

func slowDisk(f *Facts, l *findings) {
	l.add(f.SyncTime >= slowSync && f.DiskFault == "", admin.ProblemDisk, "slow",
		"the disk is slow: a synced write to %s takes %v, which delays takeovers and commits",
		f.Settings.StateDir, f.SyncTime.Round(100*time.Millisecond))
}
