// Package members stores who belongs to the cluster, and replicates that list. Each instance adds the peers that it is
// in contact with, and merges the list of any peer whose heartbeats have another digest. So the list needs no master.
// Only its removals affect who may be elected. See PROTOCOL.md §6.12.
package members

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

type (
	// List is the list of members as the state directory stores it.
	List = statedir.List
	// Member is an entry of a List.
	Member = statedir.Member
	// Removal is a member that was declared gone.
	Removal = statedir.Removal
)

// Config holds what a Roster needs from its instance.
type Config struct {
	Dir      string // the state directory
	Stored   List   // the list that Dir had at the start
	Name     string
	Version  string
	Port     uint16 // port for heartbeats
	Interval time.Duration
	Target   shell.Target // the cluster on which advised commands act
	Lease    time.Duration
	// Contacts says whether heartbeats are also sent to the stored addresses of the members.
	Contacts bool

	View      func() (election.View, error)
	Tell      func(election.Input)
	Ask       peerinfo.Ask
	VersionOf func(election.PeerView) string
}

// Roster keeps the list of one instance up to date. Its methods are safe for concurrent use.
type Roster struct {
	cfg     Config
	current atomic.Pointer[List] // readers never wait for the disk

	heard sync.Map // ids of the nodes whose heartbeats have arrived since the start

	mu     sync.Mutex // serializes the changes, and guards stored
	stored List
}

// New returns the roster of an instance.
func New(cfg Config) *Roster {
	r := &Roster{cfg: cfg, stored: cfg.Stored}
	r.current.Store(&cfg.Stored)
	return r
}

// List returns the present list. It is empty without a quorum, where instances have no lasting identity.
func (r *Roster) List() List { return *r.current.Load() }

// Unheard returns the members from which no heartbeat has arrived since the start.
func (r *Roster) Unheard() []Member {
	return slices.DeleteFunc(slices.Clone(r.List().Members), func(m Member) bool {
		_, heard := r.heard.Load(m.ID.Node)
		return heard
	})
}

// Run records the peers and merges their lists, until ctx ends.
func (r *Roster) Run(ctx context.Context) error {
	r.announceAddresses(r.List())

	var asked time.Time
	var differed time.Duration // how long the digests have differed despite requests
	async.Watch(ctx, r.cfg.Interval, r.cfg.View, func(v election.View) {
		if v.Needed == 0 { // no quorum is configured
			return
		}

		r.heard.Store(v.Member.Node, true)
		for _, p := range v.Peers {
			r.heard.Store(p.Member.Node, true)
		}

		// If the write fails, the problem "disk" reports that, and the next round tries again.
		_ = r.update(func(l List) List { return l.Observe(r.presentMembers(v)) })
		if len(r.differingPeers(v)) == 0 {
			differed = 0
			return
		}

		// Heartbeats carry a digest of the sender's list, and some peer's digest differs. Request the peers' lists if
		// that lasts for a second round, and then less and less often.
		differed += r.cfg.Interval
		if differed > r.cfg.Interval && time.Since(asked) >= min(differed/4, maxPause) {
			r.mergePeerLists(ctx)
			asked = time.Now()
		}
	})
	return nil
}

// maxPause is the longest time between two requests for a peer's list of members that keeps differing from this one,
// for example because a port is closed.
const maxPause = 10 * time.Second

// presentMembers returns this instance and the peers that it is in contact with.
func (r *Roster) presentMembers(v election.View) []Member {
	now := time.Now().Round(0)
	own := netip.AddrPortFrom(v.Cache.Addr(), r.cfg.Port)
	list := []Member{{ID: v.Member, Name: r.cfg.Name, Addr: own, Version: r.cfg.Version, Seen: now}}

	for _, p := range v.Peers {
		if p.Confirmed && p.State != heartbeat.StateFault {
			list = append(list, Member{
				ID:      p.Member,
				Name:    p.Name,
				Addr:    p.Addr,
				Version: r.cfg.VersionOf(p),
				Seen:    now.Add(-p.Age),
			})
		}
	}
	return list
}

// differingPeers returns the names of the peers that have stored another list.
func (r *Roster) differingPeers(v election.View) (names []string) {
	digest := r.List().Digest()
	for _, p := range v.Peers {
		if p.Confirmed && p.Digest != 0 && p.Digest != digest {
			names = append(names, p.Name)
		}
	}
	return names
}

// mergePeerLists requests the peers' lists of members, and merges them into this one until no peer's list differs. The
// request can also reach instances of a separately founded cluster, whose answers are skipped.
func (r *Roster) mergePeerLists(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, max(r.cfg.Lease, time.Second))
	defer cancel()
	for a := range r.cfg.Ask(ctx) {
		v, err := r.cfg.View()
		isSender := func(p election.PeerView) bool { return p.Confirmed && p.ID.String() == a.ID }
		if err != nil || !slices.ContainsFunc(v.Peers, isSender) {
			continue
		}

		// If the write fails, the problem "disk" reports that, and Run tries again.
		_ = r.update(func(l List) List { return l.Merge(a.Members).Observe(r.presentMembers(v)) })
		if len(r.differingPeers(v)) == 0 {
			return
		}
	}
}

// update changes the list. The election and the peers learn of a change only after it is stored.
func (r *Roster) update(change func(List) List) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	l := change(r.List())
	if r.needsSave(l) {
		if err := l.Write(r.cfg.Dir); err != nil {
			return err
		}
		r.stored = l
		r.cfg.Tell(ForElection(l))
		r.announceAddresses(l)
	}

	r.current.Store(&l)
	return nil
}

// The time of the last contact with a member is saved when it is saveSeenAfter later than the stored one, or when the
// member has fallen silent. A new address is saved only after saveAddrAfter, because a peer with two networks sends
// from both.
const (
	saveSeenAfter = 10 * time.Minute
	saveAddrAfter = 2 * time.Second
)

// needsSave reports whether l differs enough from the stored list to be written to the disk.
func (r *Roster) needsSave(l List) bool {
	return l.Digest() != r.stored.Digest() || slices.ContainsFunc(l.Members, func(m Member) bool {
		old, _ := r.stored.Find(m.ID)
		advance := m.Seen.Sub(old.Seen)
		relabelled := m.ID != old.ID || m.Name != old.Name || m.Version != old.Version
		moved := m.Addr != old.Addr && advance > saveAddrAfter
		fellSilent := advance > time.Second && time.Since(m.Seen) > 2*r.cfg.Lease
		seenIsOutdated := fellSilent || advance > saveSeenAfter
		return relabelled || moved || seenIsOutdated
	})
}

// announceAddresses makes the election send heartbeats to the addresses of the other members.
func (r *Roster) announceAddresses(l List) {
	for _, m := range l.Members {
		if r.cfg.Contacts && m.Name != r.cfg.Name {
			r.cfg.Tell(election.Hint{Addr: m.Addr})
		}
	}
}

// Show returns the members for `members ls`.
func (r *Roster) Show(v election.View) admin.Members {
	shown := admin.Members{Members: []admin.Member{}}
	present := r.presentMembers(v)
	list := present
	if v.Needed > 0 {
		list = r.List().Observe(present).Members
	}

	for _, m := range list {
		shown.Members = append(shown.Members, admin.Member{
			Name:        m.Name,
			Address:     m.Addr.String(),
			Vote:        slices.ContainsFunc(v.Voters, func(s election.VoterView) bool { return s.Member == m.ID }),
			Version:     m.Version,
			LastContact: admin.Time{Time: m.Seen},
			Live:        slices.ContainsFunc(present, func(p Member) bool { return p.ID == m.ID }),
		})
	}
	return shown
}
