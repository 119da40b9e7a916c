package diagnose

import (
	"fmt"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// This file describes a successor that is elected, and copies the cache before it starts the service.

// successor returns the instance that is taking over, which may be this one.
func (f *Facts) successor() (_ election.PeerView, exists bool) {
	if v := f.View; v.State == heartbeat.StateOpening {
		return election.PeerView{ID: f.ID, Name: f.Settings.Name, Log: v.Log, Why: v.Why}, true
	}
	if m := roles.Followed(f.View); m.State == heartbeat.StateOpening && f.isLive(m) {
		return m, true
	}
	return election.PeerView{}, false
}

// isTakingOver reports whether any instance is taking over.
func (f *Facts) isTakingOver() bool {
	_, exists := f.successor()
	return exists
}

// orCopyingSuccessor wraps a check that would mistake a takeover for a fault of the network: a successor is no master
// yet, and its cache accepts no slaves. During a takeover, the check's problem reports the progress of the copy. It
// keeps its code, on which alerts and scripts act.
func orCopyingSuccessor(code string, c check) check {
	return func(f *Facts, l *findings) {
		s, exists := f.successor()
		if !exists {
			c(f, l)
			return
		}

		var found findings
		c(f, &found)
		l.report(len(found) > 0, code, "", "The successor %.64q is still copying the cache.", s.Name).
			Explain("%s", f.copyProgress(s)).
			With(f.awaitSuccessor)
	}
}

// copyProgress returns a sentence that says how far the successor's copy has got.
func (f *Facts) copyProgress(successor election.PeerView) string {
	newest := election.PeerView{Name: f.Settings.Name, Log: f.View.Log}
	for _, p := range f.View.Peers {
		if f.isLive(p) && newest.Log.Less(p.Log) {
			newest = p
		}
	}

	switch c := f.Copy; {
	case successor.ID == f.ID && c.Copying && c.Entries > 0:
		return fmt.Sprintf("It has received %d of about %d entries.", c.Taken, c.Entries)
	case successor.Why.Has(announce.ReasonCopying):
		return "It needs all entries, and its own status counts them."
	case successor.Log.N < newest.Log.N:
		return fmt.Sprintf("It still lacks %d of the writes that %s has.", newest.Log.N-successor.Log.N, newest.Name)
	}
	return "It waits for the latest writes of the other machines."
}

// awaitSuccessor is the remedy for an outage during a takeover.
func (f *Facts) awaitSuccessor(d *finding.Draft) {
	s, _ := f.successor()
	d.Remedy("Leave all machines running, and watch the progress. The service starts once %s has its copy.", s.Name).
		Run(s.Name, shell.Interlok("status"))
}
