package setup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// statusTimeout limits the wait for an instance that is frozen.
const statusTimeout = 5 * time.Second

// standing has the facts about this machine's place in its cluster from which `leave` decides whether the machine may
// leave.
type standing struct {
	name           string
	member         bool          // member is true if the machine has seen a master, and was not removed since.
	founder        bool          // founder is true if init ran here, and the cluster has had no master yet.
	otherMembers   int           // otherMembers is the number of other members in the state directory.
	machinesNeeded int           // machinesNeeded is the number of machines that it takes to elect a master.
	status         *admin.Status // status is nil if the instance of this machine does not answer.
	howToStart     string        // howToStart says how the user starts the instance.
	target         shell.Target  // target is the cluster on which advised commands act.
}

// standingOf finds the role of this machine from its state directory, and from its instance, which may be nil.
func standingOf(ctx context.Context, settings *config.Settings, instance *adminclient.Client) standing {
	s := standing{name: settings.Name, machinesNeeded: max(1, settings.Election.Quorum)}
	s.target = shell.TargetOf(settings.Cluster, settings.File())

	// A witness database supplies one of the votes.
	if settings.Election.Witness != "" {
		s.machinesNeeded = max(1, s.machinesNeeded-1)
	}

	if instance != nil {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		if status, err := instance.Status(ctx); err == nil {
			s.status = &status
			s.name = status.Instance.Name
		}
	}

	dir := settings.StateDir
	if isOfOtherCluster(settings) {
		return s
	}

	s.otherMembers = len(statedir.ReadList(dir).Members) - 1
	if s.otherMembers < 0 { // without a stored list, assume that the others can elect a master
		s.otherMembers = s.machinesNeeded
	}

	hadTerm := hasHadTerm(dir) || (s.status != nil && s.status.Master != nil)
	s.founder = !hadTerm && exists(statedir.Founder(dir))
	if hadTerm {
		s.member = !wasRemoved(settings) || s.isMaster() || s.isVoter()
	}
	return s
}

func (s standing) statusCommand() string { return s.target.Print(shell.Interlok("status")) }

// removeCommand returns the command with which another machine removes this one from the members.
func (s standing) removeCommand() string {
	return s.target.Print(shell.Interlok("members rm", shell.Operands(s.name)...))
}

func (s standing) isMaster() bool {
	return s.status != nil && s.status.Instance.Role == admin.RoleMaster
}

// isVoter reports whether the status lists this machine among the voters.
func (s standing) isVoter() bool {
	isOwn := func(v admin.Voter) bool { return v.Name == s.name }
	return s.status != nil && s.status.Votes != nil && slices.ContainsFunc(s.status.Votes.Voters.Items(), isOwn)
}

// harmOfLeaving says what the cluster would lose without this machine, and how to prevent that. Both are empty if it
// may leave.
func (s standing) harmOfLeaving() (what, remedy string) {
	const needed = ", so the others may need its vote or its copy of the cache"
	joinFirst := s.target.Sprintf("first start the other instances, or run %s on another machine",
		shell.Interlok("join"))
	if !s.member {
		return "", ""
	}

	switch status := s.status; {
	case status == nil:
		return "the instance of this machine does not answer" + needed, s.howToStart + ", and run this again"
	case status.Master == nil:
		return "this machine knows no master" + needed, s.statusCommand() + " says how to get one"
	case s.surplusVotes() < 0:
		return fmt.Sprintf("the cluster loses its majority without %s: a master needs %d votes", s.name,
			status.Votes.Needed), joinFirst
	case s.isOnlyFallback():
		return "the service is down on " + status.Master.Name + ", and only this machine could take it over",
			s.statusCommand() + " says why"
	case !s.isMaster():
		return "", ""
	case status.Cache != nil && !slices.ContainsFunc(status.Cache.InSync, func(n string) bool { return n != s.name }):
		return s.name + " has the only complete copy of the cache", joinFirst
	case s.candidates() == 0:
		return "no other machine can take the service over", joinFirst
	}
	return "", ""
}

// isOnlyFallback reports whether the service is down on the master, and this machine is the only other one that could
// take it over.
func (s standing) isOnlyFallback() bool {
	isCandidate := s.status.Instance.Candidate == nil || *s.status.Instance.Candidate
	hasNoOtherFallback := !s.isMaster() && s.candidates() < 2
	return isCandidate && hasNoOtherFallback && serviceIs(admin.ServiceDown, *s.status)
}

func serviceIs(state string, s admin.Status) bool {
	return s.Service != nil && s.Service.State == state
}

// surplusVotes returns how many votes the cluster would have to spare without this machine. It is negative if too few
// would remain to elect a master. A member that has no vote now, but can get one, counts as one vote. In a cluster
// without a quorum it returns the number of live peers.
func (s standing) surplusVotes() int {
	votes := s.status.Votes
	if votes == nil {
		return len(s.livePeers())
	}

	n := len(slices.DeleteFunc(votes.Spares.Items(), func(name string) bool { return name == s.name }))
	for _, v := range votes.Voters.Items() {
		if v.Heard && v.Name != s.name {
			n += v.Votes
		}
	}
	return n - votes.Needed
}

func (s standing) livePeers() []admin.Peer {
	return slices.DeleteFunc(slices.Clone(s.status.Peers), func(p admin.Peer) bool { return p.State == "silent" })
}

// candidates returns the number of peers that are master, or may become it.
func (s standing) candidates() (n int) {
	for _, p := range s.livePeers() {
		if p.Barred == "" && (p.Candidate == nil || *p.Candidate) {
			n++
		}
	}
	return n
}

// isLastReserve reports whether one more failure could stop the service once this machine has left.
func (s standing) isLastReserve() bool {
	if !s.member || s.status == nil {
		return false
	}
	return s.surplusVotes() < 1 || s.candidates() < 2
}

// isLastMember reports whether the cluster surely does not go on without this machine. That no peer is heard does not
// prove it, because the peers may only be cut off. So the other stored members must also be too few to elect a master.
// In a cluster that has never had a master, the machine on which init ran counts as the last.
func (s standing) isLastMember() bool {
	if !s.member || s.status == nil {
		return s.founder
	}
	return s.status.Votes != nil && s.otherMembers < s.machinesNeeded && len(s.livePeers()) == 0
}
