package work

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// suspect is an earlier master that may still work, as the fence command can address it. A name or an address that
// a live instance has taken over is left empty, because the command would switch the wrong machine off.
type suspect struct {
	name, address string
	back          bool // it runs again and does not work, so it need not be fenced
}

// liveInstances returns the peers that have sent a packet within the lease, and this instance, which has not begun
// its work.
func liveInstances(v election.View, name string, lease time.Duration) []election.PeerView {
	live := slices.DeleteFunc(slices.Clone(v.Peers), func(p election.PeerView) bool { return p.Age >= lease })
	self := election.PeerView{Name: name, Identity: v.Identity, Cache: v.Cache, State: heartbeat.StateSlave}
	return append(live, self)
}

// findSuspect compares the master of the term old with the live instances.
func findSuspect(old admin.Term, live []election.PeerView) suspect {
	s := suspect{name: old.Instance, address: old.Address}
	if old.Instance == old.ID { // no instance has learned its name
		s.name = ""
	}
	for _, p := range live {
		if wasMasterOf(old, p) {
			s.back = s.back || !mayWork(p.State)
			continue
		}
		if p.Name == old.Instance {
			s.name = ""
		}
		if hasAddress(p, old.Address) {
			s.address = ""
		}
	}
	return s
}

// wasMasterOf reports whether p has the state directory with which the term was held.
func wasMasterOf(t admin.Term, p election.PeerView) bool {
	was := election.Identity(t.Identity)
	switch {
	case p.ID.String() == t.ID:
		return true
	case was == "" || p.Identity == "": // an earlier release has no identity, or has not recorded it
		return p.Name == t.Instance
	}
	// A directory that was renamed after a boot has a new mark. Its address tells it from a clone.
	renamed := was.SameID(p.Identity) && p.Name != t.Instance && hasAddress(p, t.Address)
	return p.Identity == was || renamed
}

// hasAddress reports whether p is at the address. A loopback address says nothing, since all instances have it.
func hasAddress(p election.PeerView, address string) bool {
	at := p.Cache.Addr()
	return at.String() == address && !at.IsLoopback()
}

// unreachableText says why the fence command cannot be run for the master of the term old, and what to do.
func unreachableText(old admin.Term) string {
	why := "another instance has its name now, and it has no address of its own"
	if old.Instance == old.ID {
		why = "its name is not known"
	}
	return why + ": make sure that it is off, and run interlok-ha fence confirm " + old.Instance
}
