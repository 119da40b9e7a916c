package instance

import (
	"context"

	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
)

// newPeerReports returns the part that requests the peers' settings, and the runs of their jobs.
func (n *Node) newPeerReports() *compare.Peers {
	return compare.NewPeers(compare.Config{
		View:     n.electionView,
		Ask:      func(ctx context.Context) <-chan []byte { return n.cache.Ask(ctx) },
		Own:      func() compare.Report { return n.ownReport(n.edits.last()) },
		Received: func(r compare.Report) { n.jobs.MergeRuns(r.Jobs) },
	})
}

// ownReport returns what this instance reports to its peers.
func (n *Node) ownReport(u unloaded) compare.Report {
	r := *n.report.Load()
	r.Files, r.Jobs = u.files, n.jobs.OwnRuns()
	return r
}
