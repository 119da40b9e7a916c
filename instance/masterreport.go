package instance

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/cacheapi"
	"github.com/interlok-ha/interlok-ha/instance/internal/diagnose"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/instance/internal/roles"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
)

// Only the master knows what is wrong with the messages, and how far each copy is behind. A slave requests that in the
// background, so that its status never waits for a master that has died.

const (
	// masterCheckInterval is how often a slave checks whether it has another master, or a request is due.
	masterCheckInterval = 500 * time.Millisecond
	// masterReportPause is the time between two requests. It is at least masterReportPausePerPeer times the number of
	// peers, which limits the load on the master of a large cluster.
	masterReportPause        = 3 * time.Second
	masterReportPausePerPeer = 400 * time.Millisecond
)

// masterReports has a slave's latest report of its master.
type masterReports struct {
	fetching sync.Mutex // It keeps an older answer from replacing a newer one.
	latest   atomic.Pointer[fetchedReport]
}

// consumers returns the consumers in the latest report.
func (r *masterReports) consumers() notices.Consumers {
	if last := r.latest.Load(); last != nil {
		return last.Consumers
	}
	return notices.Consumers{}
}

// fetchedReport is the result of one request to a master.
type fetchedReport struct {
	peerinfo.MasterReport
	of heartbeat.InstanceID
	at time.Time
	// whyUnknown says why there is no report, and is empty if there is one.
	whyUnknown string
}

// ownMasterReport returns what this master reports to its slaves.
func (n *Node) ownMasterReport() *peerinfo.MasterReport {
	r := &peerinfo.MasterReport{
		Advice:    n.workAdvice(),
		Slaves:    n.caches.Stats().Slaves,
		Consumers: n.notices.Consumers(),

		HealthError: n.watcher.HealthError(),
	}

	r.Problems = slices.DeleteFunc(slices.Clone(n.watcher.LastingProblems()), func(p admin.Finding) bool {
		return !diagnose.IsAboutWork(p)
	})
	return r
}

// watchMaster keeps the report of the master up to date, until ctx ends.
func (n *Node) watchMaster(ctx context.Context) error {
	return n.watchElection(ctx, masterCheckInterval, func(v election.View) {
		pause := max(masterReportPause, time.Duration(len(v.Peers))*masterReportPausePerPeer)
		last := n.masterReports.latest.Load()
		if last == nil || last.of != v.Follow.Instance || time.Since(last.at) >= pause {
			n.fetchMasterReport(ctx, v)
		}
	})
}

// fetchMasterReport requests the report of the master, if this instance follows one that has a cache.
func (n *Node) fetchMasterReport(ctx context.Context, v election.View) {
	master := roles.Followed(v)
	if roles.IsMaster(v.State) || !master.Cache.IsValid() {
		return
	}

	n.masterReports.fetching.Lock()
	defer n.masterReports.fetching.Unlock()

	a := askPeerAt(ctx, n.cache, master.Cache)
	r := fetchedReport{of: master.ID, at: time.Now()}
	switch {
	case a.ID != master.ID.String():
		r.whyUnknown = fmt.Sprintf("the master %s cannot be reached", master.Name)
	case a.Master == nil:
		r.whyUnknown = fmt.Sprintf("%s is no longer master", master.Name)
	default:
		r.MasterReport = *a.Master
	}
	n.masterReports.latest.Store(&r)
}

// masterReport returns what this slave knows of its present master. It is zero on a master.
func (n *Node) masterReport(v election.View) fetchedReport {
	master := roles.Followed(v)
	last := n.masterReports.latest.Load()
	switch {
	case roles.IsMaster(v.State):
		return fetchedReport{}
	case v.Follow.Instance.IsZero():
		return fetchedReport{whyUnknown: "no master is known"}
	case master.ID.IsZero() || master.Age >= n.settings.Down():
		return fetchedReport{whyUnknown: "the master cannot be reached"}
	case !master.Cache.IsValid(): // An instance of the Java implementation has nothing to report.
		return fetchedReport{}
	case last == nil || last.of != master.ID:
		return fetchedReport{whyUnknown: fmt.Sprintf("the master %s has not reported them yet", master.Name)}
	}
	return *last
}

// adviseHere lets these findings advise their commands on this instance, if it is a slave that forwards changes. That
// needs a cluster key, and a master that answers.
func (n *Node) adviseHere(all []admin.Finding, master fetchedReport) []admin.Finding {
	hasAnswered := !master.of.IsZero() && master.whyUnknown == ""
	if !hasAnswered || !n.keyring.Snapshot().Authenticates() {
		return all
	}
	return finding.ThroughSlave(all, n.settings.Name)
}

// cachesAPI adds the master's view of all copies to the statistics of a slave.
type cachesAPI struct {
	cacheapi.API
	node *Node
}

// Stats implements [adminserver.Caches].
func (c cachesAPI) Stats() admin.CacheStats {
	s := c.API.Stats()
	if s.Role == admin.RoleMaster {
		return s
	}

	r := c.node.masterReport(c.node.view())
	s.Slaves = r.Slaves
	s.SlavesUnknown = r.whyUnknown
	if len(s.Slaves) > 0 {
		s.SlavesAgeMs = max(1, time.Since(r.at).Milliseconds())
	}
	return s
}
