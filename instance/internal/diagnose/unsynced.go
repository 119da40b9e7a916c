package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The problem cache-unreachable says that a slave cannot copy the master's cache. A slave that has begun to copy again
// can still be minutes behind, so this file keeps the problem in the status until that slave is in sync. There is one
// exception: if another slave is in sync and can take over, the master does not prolong the problem.

// Unsynced lists the slaves that were reported as cache-unreachable, and have not been in sync since.
type Unsynced struct {
	// master is the instance behind which the slaves are. The list does not apply to any other master.
	master heartbeat.InstanceID
	// names has the subjects of those problems, so a slave lists itself as "". The slice is never changed.
	names []string
}

// NextUnsynced returns f.Unsynced with the slaves that these problems report, and without those that have caught up.
func (f *Facts) NextUnsynced(problems []admin.Finding) Unsynced {
	names := f.unsyncedNames()
	for _, p := range problems {
		if p.Code == admin.ProblemCacheUnreachable && !slices.Contains(names, p.Of) {
			names = append(names, p.Of)
		}
	}
	return Unsynced{master: f.masterID(), names: names}
}

// masterID returns the id of the master, or zero if none is known.
func (f *Facts) masterID() heartbeat.InstanceID {
	if f.isMaster() {
		return f.ID
	}
	return f.View.Follow.Instance
}

// unsyncedNames returns the slaves in f.Unsynced that are still out of sync. It returns nil if the master has changed,
// or if another slave is in sync and can take over.
func (f *Facts) unsyncedNames() []string {
	if f.Unsynced.master != f.masterID() || f.hasSuccessorInSync() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Unsynced.names), f.hasCaughtUp)
}

// hasCaughtUp reports whether a slave of this master, or for "" this slave, has nothing left to copy.
func (f *Facts) hasCaughtUp(name string) bool {
	if name == "" {
		return f.Cache.Following.InStep || f.Cache.Following.NoCopy
	}

	id := cache.InstanceID(f.livePeerNamed(name).ID)
	return slices.ContainsFunc(f.Cache.Followers, func(s cache.Follower) bool {
		return s.Instance == id && (s.InStep || s.NoCopy)
	})
}

// livePeerNamed returns the zero value if no peer with this name is live.
func (f *Facts) livePeerNamed(name string) election.PeerView {
	for _, p := range f.View.Peers {
		if p.Name == name && f.isLive(p) {
			return p
		}
	}
	return election.PeerView{}
}

// stillUnsynced returns a problem for each live slave in f.Unsynced, unless it is among those that are reported.
func (f *Facts) stillUnsynced(reported []admin.Finding) []admin.Finding {
	var l findings
	for _, of := range f.unsyncedNames() {
		name := of
		isSlave := !f.livePeerNamed(of).ID.IsZero()
		if of == "" {
			name = f.here()
			isSlave = f.follows()
		}

		isNew := !hasKey(reported, admin.Finding{Code: admin.ProblemCacheUnreachable, Of: of})
		l.report(isSlave && isNew, admin.ProblemCacheUnreachable, of, "The slave %.64q has not caught up yet.", name).
			Explain("It was too slow or cut off. This clears once its copy of the cache is in sync.").
			With(f.speedUp(name))
	}
	return f.finish(l)
}
