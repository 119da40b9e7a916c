package instance

import (
	"context"
	"encoding/json"
	"iter"
	"net/netip"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/keyring"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// answerTimeout limits the request for the report of one peer.
const answerTimeout = 3 * time.Second

// askPeers requests the history, members and settings of all peers. It implements [peerinfo.Ask].
func (n *Node) askPeers(ctx context.Context) iter.Seq[peerinfo.Answer] {
	return peerinfo.Decode(n.cache.Ask(ctx, cachetypes.Question{Subject: peerinfo.About}))
}

// askHistories is like askPeers, but the answers may have only the history.
func (n *Node) askHistories(ctx context.Context) iter.Seq[peerinfo.Answer] {
	return peerinfo.Decode(n.cache.Ask(ctx, cachetypes.Question{Subject: peerinfo.History}))
}

// answerPeer answers the question of the peer whose cache has the address from.
func (n *Node) answerPeer(from netip.AddrPort, q cachetypes.Question) []byte {
	switch q.Subject {
	case peerinfo.About:
		return n.about().Encode()
	case peerinfo.History:
		return peerinfo.Answer{History: n.history.View()}.Encode()
	case peerinfo.Running:
		return n.messages.AnswerRunning()
	}
	return n.profile.Answer(from, q)
}

// about returns this instance's history, members and settings. A master adds its report for the slaves.
func (n *Node) about() peerinfo.Answer {
	a := peerinfo.Answer{
		History: n.history.View(),
		Members: n.members.List(),
		Report:  new(n.ownReport(n.keyring.ReadEdits())),
	}

	v := n.view()
	a.Report.OtherMasters = diagnose.OtherMasters(v)
	if roles.IsMaster(v.State) {
		a.Master = n.ownMasterReport()
	}

	if n.manager.Guard().Open() {
		a.WorksForMs = n.history.WorksFor().Milliseconds()
	}
	return a
}

// askPeerAt requests the report of the peer whose cache has the address. The result is zero if none arrives.
func askPeerAt(ctx context.Context, c cache.Internal, at netip.AddrPort) peerinfo.Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	var a peerinfo.Answer
	b, err := c.AskAt(ctx, at, cachetypes.Question{Subject: peerinfo.About})
	if err != nil || json.Unmarshal(b, &a) != nil {
		return peerinfo.Answer{}
	}
	return a
}

// askWorksFor requests from a master for how long its service has worked without a restart.
func (n *Node) askWorksFor(ctx context.Context, master election.PeerView) (_ time.Duration, isKnown bool) {
	if master.ID == n.id {
		return n.history.WorksFor(), true
	}

	a := askPeerAt(ctx, n.cache, master.Cache)
	if a.ID != master.ID.String() {
		return 0, false
	}
	return time.Duration(a.WorksForMs) * time.Millisecond, true
}

// newPeerReports returns the part that requests the peers' settings, and the runs of their jobs.
func (n *Node) newPeerReports() *compare.Peers {
	return compare.NewPeers(compare.Config{
		View:     n.electionView,
		Ask:      n.askPeers,
		Own:      func() peerinfo.Report { return n.ownReport(n.keyring.LastEdits()) },
		Received: func(r peerinfo.Report) { n.units.MergeReport(r) },
	})
}

// ownReport returns what this instance reports to its peers about its settings, its keys and its service.
func (n *Node) ownReport(edits keyring.Edits) peerinfo.Report {
	r := n.keyring.Snapshot().Report
	r.Files = edits.Files
	n.units.AddToReport(&r)
	r.FailedStart = n.ownFailedStart()
	r.Levels = release.Own()
	return r
}
