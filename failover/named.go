package failover

import (
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// Named describes an instance's name and state directory. [Named.Open] uses it to find the state even if the
// name has changed since the last start, as the host name of a recreated container does.
type Named struct {
	Dir    string
	Name   string // name of the instance
	ByHost bool   // whether Name is the host name
	Chosen bool   // whether the user has set Dir; otherwise it has the default path, which ends with Name
	Listed bool   // whether the settings list the voters by their names

	// ClusterID is the setting failover.cluster.id. If it is set, the default path ends with it.
	ClusterID string
}

// These functions are variables, so that tests can replace them, and need no container.
var (
	isVolume = isContainerVolume
	moveDir  = os.Rename
)

// Origin holds the earlier names of a renamed instance, as found by [Named.Open].
type Origin struct {
	Node   string // id by which the voters know the instance, which is usually the first name that it had
	From   string // older name whose state the instance has taken over; empty: none
	Unused error  // why the instance starts empty although another state directory is beside its own, or nil

	// Later is another state directory next to the instance's own that has seen a later term, or empty. LaterEpoch is
	// the epoch of that term. Equal terms do not prove that the caches are equal; for that, compare the directories of
	// [Named.Idle].
	Later      string
	LaterEpoch uint64
}

// Open is like [OpenStore], but also recovers the instance's state after its host name has changed.
//
// The state directory identifies an instance, whatever its name is. But a directory that appears under a new name may
// be a copy whose original still runs. Unless that is ruled out, the state is passed through [election.State.Renamed],
// so that the two do not vote as one voter.
func (d Named) Open(wait time.Duration) (*Store, election.State, Origin, error) {
	if d.ClusterID != "" {
		return d.openMember(wait)
	}
	return d.openByName(wait)
}

// KnowsTerm reports whether the state in Dir shows that its cluster has had a master. The instance may be running.
func (d Named) KnowsTerm() bool {
	st, _ := (&Store{dir: d.Dir}).load() // returns the zero state if the files cannot be read
	return st.Reigned > 0
}

// Member returns the id and the mark by which the voters of a cluster identify the state directory Dir. The instance
// may be running.
func (d Named) Member(cluster string) announce.Machine {
	st, _ := (&Store{dir: d.Dir}).load() // returns the zero state if the files cannot be read
	id := heartbeat.NewNodeID(cluster, readOwner(d.Dir).node)
	return announce.Machine{Node: [4]byte(id[:4]), Mark: st.Mark}
}

// ownerWith returns the content of nodeFile for this instance, if the voters know it by the given id.
func (d Named) ownerWith(node string) owner {
	return owner{node: node, name: d.Name, place: fingerprint(d.Dir), movable: d.ByHost && !d.Chosen}
}

// recordOwner records which instance owns the state directory, and saves that instance's state st if it differs from
// saved, the state on the disk. Errors are ignored, because the election saves the state again and reports them.
func (s *Store) recordOwner(w owner, st, saved election.State) {
	s.owner = w
	if st != saved {
		_ = s.Save(st)
	} else {
		s.saveOwner(&st, !s.lacksCommitsFlag)
	}
}

// isRenamed reports whether the directory was last used under another name, and may be a copy. was is its last owner. A
// directory with the same inode as before is no copy, but that holds only within one boot of the system. After a
// reboot, the disk of a cloned machine looks like the original.
func (d Named) isRenamed(was owner) bool {
	return was != owner{} && was.name != d.Name && !was.isAt(d.Dir)
}

// IsUnnamedContainer reports whether the instance runs in a container under its host name, with its state directory on
// a volume. Such a container gets a new host name when it is recreated, but keeps its id as a voter. So does a
// container on a clone of that volume.
func (d Named) IsUnnamedContainer() bool { return d.ByHost && !d.Listed && isVolume(d.Dir) }

// identify returns the state and the id with which this instance continues in a directory whose last owner is was. The
// id is empty if the instance has to take a new one. fresh says that the directory did not exist under this path
// before, and lacksCommitsFlag is the field of [Store].
func (d Named) identify(st election.State, was owner, fresh, lacksCommitsFlag bool) (_ election.State, id string) {
	st.Served = was.served
	st.Since = was.since

	// A state without flagCommits beside a file with the seniority was saved last by a program that ignores the list of
	// voters. Machines may have been replaced since, so the stored list is discarded.
	if was.hasSeniority && lacksCommitsFlag {
		st.Voters = announce.Voters{}
		st.Since = announce.Version{}
	}

	switch {
	case was == owner{} && !fresh:
		// The directory has no file that names its owner, so the state is assumed to be this instance's.
		return st, ""
	case was == owner{}, d.Listed && was.node != d.Name:
		// The state cannot be tied to this instance, or the settings select the voters by their present names.
		return st.Anonymous(), ""
	case !d.isRenamed(was):
		return st, was.node
	}

	st, keepsID := st.Renamed(d.IsUnnamedContainer() && was.hasInodeOf(d.Dir))
	if !keepsID {
		return st, ""
	}
	return st, was.node
}
