package control

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

// mayHideStart reports whether a new master's systemd units may still be starting although its last heartbeat does not
// say so. In release 0.12.0 and earlier, a new master without a health check can take one heartbeat interval to report
// that its units are starting.
func (w *serviceWatch) mayHideStart(master election.PeerView, report peerinfo.Report) bool {
	s := w.cfg.Settings
	if report.AnnouncesStart || len(s.Units) == 0 || len(s.Health.Command) > 0 {
		return false
	}

	heardAt := time.Now().Add(-master.Age)
	return heardAt.Sub(w.masterSince) < s.Every()
}
