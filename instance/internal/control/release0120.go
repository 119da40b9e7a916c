package control

import (
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
)

// mayHideStart reports whether the last heartbeat of a new master may fail to say that its units are still starting. Up
// to 0.12.0, a master without a health check says so only after up to one heartbeat interval.
func (w *serviceWatch) mayHideStart(master election.PeerView, report peerinfo.Report) bool {
	s := w.cfg.Settings
	if report.AnnouncesStart || len(s.Units) == 0 || len(s.Health.Command) > 0 {
		return false
	}

	heardAt := time.Now().Add(-master.Age)
	return heardAt.Sub(w.masterSince) < s.Every()
}
