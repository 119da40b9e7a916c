package control

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

// mayHideStart reports whether a new master's systemd units may still be starting although its last heartbeat does not
// say so. Up to release 0.12.0, a master without a health check reports that start up to one heartbeat interval late.
func (w *serviceWatch) mayHideStart(master election.PeerView, report peerinfo.Report) bool {
	s := w.cfg.Settings
	if report.AnnouncesStart || len(s.Units) == 0 || len(s.Health.Command) > 0 {
		return false
	}

	heardAt := time.Now().Add(-master.Age)
	return heardAt.Sub(w.masterSince) < s.Every()
}
