package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// This file has the checks about slaves that run, but would take over badly or not at all.

// These are codes of advice.
const (
	adviceSlaveSlow   = "slave-slow"
	adviceHealthFails = "health-fails"
)

// slowSuccessor reports a candidate that does not catch up, while no other candidate is in sync.
func slowSuccessor(f *Facts, l *findings) {
	for _, p := range f.slowPeers() {
		l.report(f.dependsOn(p), admin.ProblemCacheUnreachable, p.Name,
			"The slave %.64q is too slow to stay in sync.", p.Name).
			Explain("Its copy of the cache has not got closer for %v or more, and no other successor is in sync. "+
				"If %s failed, the takeover could stall for minutes.", slowAfter, f.here()).
			With(f.speedUp(p.Name))
	}
}

// adviseSlowSlaves names the slaves that do not catch up, and that are not reported as a problem.
func adviseSlowSlaves(f *Facts, l *findings) {
	for _, p := range f.slowPeers() {
		isProblem := f.dependsOn(p) || slices.Contains(f.unsyncedNames(), p.Name)
		l.report(!isProblem, adviceSlaveSlow, p.Name,
			"The slave %.64q is too slow to stay in sync.", p.Name).
			Explain("Its copy of the cache has not got closer for %v or more.", slowAfter).
			With(f.speedUp(p.Name))
	}
}

// slowPeers returns the peers among Facts.SlowSlaves, except those that are reported as unreachable.
func (f *Facts) slowPeers() (slow []election.PeerView) {
	for _, p := range f.View.Peers {
		isSlow := f.isMaster() && slices.Contains(f.SlowSlaves, cache.InstanceID(p.ID))
		if isSlow && !hasKey(f.Lasting, admin.Finding{Code: admin.ProblemCacheUnreachable, Of: p.Name}) {
			slow = append(slow, p)
		}
	}
	return slow
}

// dependsOn reports whether a takeover may need this slow peer: it is a candidate, and no candidate is in sync.
func (f *Facts) dependsOn(slow election.PeerView) bool {
	return slow.Eligible && !f.hasSuccessorInSync()
}

// hasSuccessorInSync reports whether this master has a slave that is in sync, and may take over.
func (f *Facts) hasSuccessorInSync() bool {
	return slices.ContainsFunc(f.View.Peers, func(p election.PeerView) bool { return p.Eligible && f.isInSync(p) })
}

// isInSync reports whether a peer's copy of this master's cache is in sync. It returns false on a slave.
func (f *Facts) isInSync(p election.PeerView) bool {
	return slices.ContainsFunc(f.Cache.Followers, func(s cache.Follower) bool {
		return s.Instance == cache.InstanceID(p.ID) && s.InStep
	})
}

// speedUp returns the remedies for a slow slave.
func (f *Facts) speedUp(name string) func(*finding.Draft) {
	return func(d *finding.Draft) {
		d.Remedy("Check the link to %s, and the load on that machine. This command shows how far it is behind.", name).
			Run(f.here(), shell.Interlok("cache stats")).
			Remedy("If the link cannot be faster, let the service write less to the cache.")
	}
}

// adviseHealth shows the last result of a slave's failing health check. The master decides whether that is a problem.
func adviseHealth(f *Facts, l *findings) {
	fails := !f.isMaster() && f.View.Why.Has(announce.ReasonHealth) && f.HealthResult != ""
	l.report(fails, adviceHealthFails, "",
		"%q cannot take over, because its health check fails: %s.", f.here(), f.HealthResult).
		Remedy("Fix that cause on %s, or correct %v.", f.here(), f.Install.Setting("failover.health.command")).
		With(f.checkAgain).
		If(f.Settings.Health.On != config.HealthOnMaster).
		Remedy("If the check can pass only while the service runs, set %v.",
			f.Install.Value("failover.health.on", config.HealthOnMaster))
}
