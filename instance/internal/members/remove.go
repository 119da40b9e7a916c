package members

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// removalSpreadTime is how long the peers may need to store a removal, in addition to three leases.
const removalSpreadTime = 10 * time.Second

// Remove implements `members rm`. It returns when all peers in contact have stored the removal, and the member has
// lost its vote. Removing a member again does no harm.
func (r *Roster) Remove(ctx context.Context, name string, confirmed bool) error {
	v, err := r.cfg.View()
	if err != nil {
		return apierror.Unavailable(err)
	}

	if at := r.runningAt(v, name); len(at) > 1 {
		return apierror.New(admin.KindRefused, "instances named "+name+" run at "+strings.Join(at, " and "),
			"stop the one that is to go, and run this again")
	}

	gone, running := r.toRemove(v, name, confirmed)
	if len(gone) == 0 {
		return apierror.New(admin.KindUnknown, "no member is named "+name,
			r.cfg.Target.Sprintf("the names are in: %s", shell.Interlok("members ls")))
	}
	if err := r.checkRemoval(v, name, running, confirmed); err != nil {
		return err
	}

	if err := r.declareGone(v, gone, Removal{Final: true, List: v.List}); err != nil {
		return err
	}
	return r.awaitRemoval(ctx, name, gone)
}

// Forget takes the silent members with this name off the list until they return, and reports whether there were any. If
// a cluster has more instances than votes, the votes go to those that have had one longest. With endsSeniority the
// members lose that precedence, and return as spare instances without a vote.
func (r *Roster) Forget(v election.View, name string, endsSeniority bool) (found bool, _ error) {
	silent, _ := r.membersNamed(v, name)
	if len(silent) == 0 {
		return false, nil
	}

	var kind Removal
	if endsSeniority {
		kind.List = v.List
	}
	return true, r.declareGone(v, silent, kind)
}

// runningAt returns the addresses of the instances with this name that are in contact, and were not removed.
func (r *Roster) runningAt(v election.View, name string) (at []string) {
	if name == r.cfg.Name && !v.Removed {
		at = append(at, v.Cache.Addr().String())
	}
	for _, p := range v.Peers {
		if p.Name == name && p.Confirmed && !p.Removed {
			at = append(at, p.Addr.Addr().String())
		}
	}
	return at
}

// toRemove returns the members that `members rm` removes, and those of them that are running. If a running machine has
// replaced another of the same name, the command means the old one. The running one is then included only if the
// operator has confirmed that, and no member of that name is silent.
func (r *Roster) toRemove(v election.View, name string, confirmed bool) (gone, running []Member) {
	silent, running := r.membersNamed(v, name)
	gone = silent

	// Add the state directories that these members had before they were installed anew, unless those are still in use.
	for _, m := range slices.Concat(silent, running) {
		if !m.Replaces.IsZero() && !includes(r.presentMembers(v), m.Replaces) {
			gone = append(gone, Member{ID: m.Replaces, Name: name})
		}
	}

	// Add the members with this name that were removed before, so that repeating the command does no harm.
	for _, old := range r.List().Removals {
		if old.Name == name && !includes(r.List().Members, old.ID) {
			gone = append(gone, old.Member)
		}
	}

	if len(gone) == 0 || (confirmed && len(silent) == 0) {
		return append(gone, running...), running
	}
	return gone, nil
}

// membersNamed returns the members with this name, divided into silent and running ones.
func (r *Roster) membersNamed(v election.View, name string) (silent, running []Member) {
	present := r.presentMembers(v)
	for _, m := range r.List().Observe(present).Members {
		if m.Name != name {
			continue
		}
		if includes(present, m.ID) {
			running = append(running, m)
		} else {
			silent = append(silent, m)
		}
	}
	return silent, running
}

// declareGone stores the removal of the given members. Each removal gets the fields Final and List of kind.
func (r *Roster) declareGone(v election.View, gone []Member, kind Removal) error {
	remove := func(l List) List { return l.Remove(gone, kind, time.Now()).Observe(r.presentMembers(v)) }
	if err := r.update(remove); err != nil {
		return apierror.New(admin.KindRefused, "cannot store the members: "+err.Error(),
			"repair the state directory, or run this on another instance", err)
	}
	return nil
}

func includes(list []Member, id announce.Machine) bool {
	return slices.ContainsFunc(list, func(m Member) bool { return m.ID == id })
}

// checkRemoval refuses a removal that the cluster could not carry out, or would not survive. running has the members
// to remove that are in contact.
func (r *Roster) checkRemoval(v election.View, name string, running []Member, confirmed bool) error {
	joinFirst := r.cfg.Target.Sprintf("first run %s on another machine", shell.Interlok("join"))
	if v.Follow.Instance.IsZero() && !v.State.Reigns() {
		return apierror.New(admin.KindRefused, "there is no master, and only a master can take the vote of "+name,
			r.cfg.Target.Sprintf("%s says how to get one", shell.Interlok("status")))
	}
	if len(running) == 0 {
		return nil
	}

	votes, candidates := countRemaining(v, name, running)
	switch {
	case votes < v.Needed:
		return apierror.New(admin.KindRefused,
			fmt.Sprintf("a master needs %d votes, and without %s only %d would be present", v.Needed, name, votes),
			joinFirst+", or lower failover.quorum on all machines")
	case candidates == 0:
		return apierror.New(admin.KindRefused, "without "+name+" no instance could be master", joinFirst)
	case !confirmed && (votes < v.Votes || candidates == 1):
		return apierror.New(admin.KindRefused,
			name+" is running, and no spare can take its place, so the cluster would survive fewer failures",
			joinFirst+", or add --yes")
	}
	return nil
}

// countRemaining counts the votes, and the instances able to be master, that would be present without the members in
// gone. A spare instance has no vote yet, but would get one, so it counts as one vote.
func countRemaining(v election.View, name string, gone []Member) (votes, candidates int) {
	for _, s := range v.Voters {
		if s.Heard && !includes(gone, s.Member) {
			votes += s.Votes
		}
	}

	for _, spare := range v.Spares {
		if spare != name {
			votes++
		}
	}

	self := election.PeerView{Member: v.Member, Confirmed: true, Why: v.Why}
	for _, p := range append([]election.PeerView{self}, v.Peers...) {
		stays := !p.Removed && !includes(gone, p.Member)
		if stays && p.Confirmed && !p.Why.Has(announce.Barring&^announce.ReasonLate) {
			candidates++
		}
	}
	return votes, candidates
}

// awaitRemoval waits until all peers in contact have stored a removal, and the removed members have lost their votes.
// After a timeout, the error says what is still missing.
func (r *Roster) awaitRemoval(ctx context.Context, name string, gone []Member) error {
	ctx, cancel := context.WithTimeout(ctx, removalSpreadTime+3*r.cfg.Lease)
	defer cancel()

	var pending string
	done := async.Poll(ctx, r.cfg.Interval/4, func() bool {
		v, err := r.cfg.View()
		pending = r.removalWaitsFor(v, gone)
		return err == nil && pending == ""
	})
	if done {
		return nil
	}
	return apierror.New(admin.KindTimeout, "the removal of "+name+" is stored here and goes on, but "+pending,
		apierror.SeeStatus(r.cfg.Target), ctx.Err())
}

// removalWaitsFor describes what a removal still waits for, or returns "".
func (r *Roster) removalWaitsFor(v election.View, gone []Member) string {
	if names := r.differingPeers(v); len(names) > 0 {
		return "these instances have not stored it yet: " + strings.Join(names, ", ")
	}

	master := v.Member
	if i := slices.IndexFunc(v.Peers, func(p election.PeerView) bool { return p.ID == v.Follow.Instance }); i >= 0 {
		master = v.Peers[i].Member
	} else if !v.State.Reigns() {
		return "there is no master yet"
	}

	isGone := func(s election.VoterView) bool { return includes(gone, s.Member) }
	switch {
	case includes(gone, master):
		return "it has not handed over yet"
	case v.Votes < v.Needed:
		return "" // A forced master takes the vote only when a spare instance has joined.
	case slices.ContainsFunc(v.Voters, isGone):
		return "the master has not taken its vote yet"
	}
	return ""
}
