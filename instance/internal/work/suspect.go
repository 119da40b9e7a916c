package work

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// fenceDecision says what to do about an earlier master that may still work. The zero value means that the fence
// command is run.
type fenceDecision struct {
	isBack  bool   // whether it is alive again and does not work, so that it need not be fenced
	refusal string // why the fence command must not be run, or ""
}

// liveInstances returns the peers that have sent a packet within the lease, and this instance, which has not begun
// its work.
func liveInstances(v election.View, name string, lease time.Duration) []election.PeerView {
	live := slices.DeleteFunc(slices.Clone(v.Peers), func(p election.PeerView) bool { return p.Age >= lease })
	return append(live, election.PeerView{
		Name: name, Identity: v.Identity, Cache: v.Cache, Known: v.Uptime, State: heartbeat.StateSlave,
	})
}

// decideFence decides whether the master of the term old has to be fenced, and whether that is safe. It compares that
// master with the live instances.
//
// It is unknown whether the fence command finds its target by name or by address. So the command is not run if a live
// instance has taken over either of them, because it could switch the wrong machine off and report success.
func decideFence(old admin.Term, live []election.PeerView, lease time.Duration) (s fenceDecision) {
	var atAddress []election.PeerView
	for _, p := range live {
		switch {
		case wasMasterOf(old, p):
			s.isBack = s.isBack || !mayWork(p.State)
		case p.Name == old.Instance:
			s.refusal = "another instance has its name now"
		case hasAddress(p, old.Address):
			atAddress = append(atAddress, p)
		}
	}

	// A live instance at the old master's address has not necessarily taken it over. If it was already running before
	// that master's term ended, the two merely share a machine.
	shares := func(p election.PeerView) bool { return old.To != nil && p.Known > time.Since(old.To.Time)+lease/2 }
	switch {
	case old.Instance == old.ID:
		s.refusal = "its name is not known"
	case len(atAddress) > 0 && !slices.ContainsFunc(atAddress, shares):
		s.refusal = atAddress[0].Name + " has its address now"
	}
	return s
}

// wasMasterOf reports whether p was the master of the term t, or runs with the state directory of that master.
func wasMasterOf(t admin.Term, p election.PeerView) bool {
	was := election.Identity(t.Identity)
	switch {
	case p.ID.String() == t.ID:
		return true
	case was == "" || p.Identity == "": // there is no identity without a quorum, and a stored term may lack it
		return p.Name == t.Instance
	}

	// An identity consists of an id and a random mark. A container that was renamed after a boot keeps its id, but gets
	// a new mark. So a peer with the same id and another name counts too, if its address shows that it is no clone.
	renamed := was.SameID(p.Identity) && p.Name != t.Instance && hasAddress(p, t.Address)
	return p.Identity == was || renamed
}

// hasAddress reports whether p is at the address. A loopback address never matches, since all instances have it.
func hasAddress(p election.PeerView, address string) bool {
	at := p.Cache.Addr()
	return at.String() == address && !at.IsLoopback()
}
