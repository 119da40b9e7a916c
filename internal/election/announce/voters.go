package announce

import (
	"cmp"
	"math"
	"slices"
)

// MaxEpoch is the greatest valid epoch.
const MaxEpoch = 1<<63 - 1

// MaxSeats is the greatest number of voters in the list Voters.
const MaxSeats = 15

// Voters is the agreed list of the nodes that may vote. The list is versioned by Epoch and N: the epoch of
// the master that last changed it, and a counter within that epoch.
//
// In a packet it has these fields, with their sizes in bytes (PROTOCOL.md §6.4):
//
//	| epoch 8 | n 4 | quorum 1 | count 1 | node 4, mark 2, votes 1 | … |
type Voters struct {
	Epoch  uint64 // epoch of the master that made this version; 0 = the instances have not agreed on a list yet
	N      uint32
	Quorum uint8          // number of votes that a master needs; all voters together have at most 2·Quorum − 1
	Seats  [MaxSeats]Seat // the voters; unused entries have no votes and come last
}

// Seat is the entry of one voter in the list Voters. A voter is identified by its name and its mark, a random
// number in its state directory. The name alone is not enough, because a machine may be copied, or installed
// anew under the same name.
type Seat struct {
	Node [4]byte // first bytes of the voter's NodeID
	// Mark is the random number of the voter's state directory. It is 0 if the voter has no quorum configured.
	Mark  uint16
	Votes uint8
}

// Vacant is a Seat.Mark that matches no machine. When a voter is reinstalled under the same name, its entry in the list
// of voters has this mark for a while, between the old machine's mark and the new one's. During that time neither
// machine can vote.
const Vacant = 1<<16 - 1

// Version identifies one version of the list of voters. The zero value stands for none.
type Version struct {
	Epoch uint64
	N     uint32
}

// Compare returns a negative number if v is earlier than w, and a positive one if it is later.
func (v Version) Compare(w Version) int {
	return cmp.Or(cmp.Compare(v.Epoch, w.Epoch), cmp.Compare(v.N, w.N))
}

// Version returns the version of this list.
func (v *Voters) Version() Version { return Version{Epoch: v.Epoch, N: v.N} }

// Older reports whether v is an earlier version of the list of voters than w.
func (v *Voters) Older(w *Voters) bool { return v.Version().Compare(w.Version()) < 0 }

// Find returns the index of the voter with the same name as s, or -1. The second result reports whether the
// Marks match too, which means that it is the same machine. A voter without a quorum has Mark 0, which matches any
// machine, but not a [Vacant] seat.
func (v *Voters) Find(s Seat) (seat int, sure bool) {
	seat = slices.IndexFunc(v.Seats[:], func(t Seat) bool { return t.Votes > 0 && t.Node == s.Node })
	if seat < 0 {
		return seat, false
	}

	listed := v.Seats[seat].Mark
	matchesAny := listed == 0 || (s.Mark == 0 && listed != Vacant)
	return seat, listed == s.Mark || matchesAny
}

// Total returns the number of votes of all voters together.
func (v *Voters) Total() (votes int) {
	for _, s := range v.Seats {
		votes += int(s.Votes)
	}
	return votes
}

// Add adds the voter s to the list. It does nothing if the name is already listed, if the list is full, or if
// the total votes would reach twice the quorum.
func (v *Voters) Add(s Seat) {
	i := slices.IndexFunc(v.Seats[:], func(t Seat) bool { return t.Votes == 0 || t.Node == s.Node })
	hasFreeSeat := i >= 0 && v.Seats[i].Votes == 0
	votesFit := v.Total()+int(s.Votes) < 2*int(v.Quorum)
	if hasFreeSeat && s.Votes > 0 && votesFit {
		v.Seats[i] = s
	}
}

// Step returns the next list of voters on the way from v to want. The step is safe: every majority of the
// result overlaps every majority of v. The callback can veto a list. If no step is possible, Step returns v.
func (v Voters) Step(want Voters, allows func(Voters) bool) Voters {
	// Try the quorums from the wanted one back to the present one. For each, take as many wanted voters as is safe, and
	// fill up with present ones.
	for q := want.Quorum; ; {
		next := Voters{Quorum: q}
		for _, s := range want.Seats {
			more := next
			more.Add(s)
			if v.overlaps(more) {
				next = more
			}
		}
		for _, s := range v.Seats {
			next.Add(s)
		}

		if !next.Same(v) && v.overlaps(next) && allows(next) {
			return next
		}
		if q == v.Quorum {
			break
		}
		q += uint8(cmp.Compare(v.Quorum, q))
	}

	// If the list has no votes to spare, raise the quorum so that a wanted voter can be added first.
	for _, s := range want.Seats {
		if next, ok := v.widened(s); ok && allows(next) {
			return next
		}
	}

	// No voter can be added first, because the new voter has the id of the old one, or cannot vote before it is listed.
	// So remove an old one, but only one per step, so that enough voters remain to survive a failure.
	for i, s := range slices.Backward(v.Seats[:]) { // the list may be full, so first make room for a new voter
		next := v
		next.Seats[i].Mark = Vacant
		namesake, stays := want.Find(s)
		if namesake < 0 {
			// No wanted voter has this id, so delete the entry instead of marking it Vacant. Otherwise the removed
			// voter could elect a master together with one machine that was installed anew.
			_ = slices.Delete(next.Seats[:], i, i+1)
		}

		isOccupied := s.Votes > 0 && s.Mark != Vacant
		if isOccupied && !stays && allows(next) {
			return next
		}
	}
	return v
}

// widened returns v with the voter s added, or with more votes for s, although v already has all the votes that its
// quorum allows. It raises the quorum as far as is needed for the majorities of both lists to overlap: a quorum of 2
// among 3 voters becomes 3 among 4. The next step can then remove the voter that s replaces.
func (v Voters) widened(s Seat) (next Voters, ok bool) {
	// A machine that was installed anew has the name of a voter, but must not get that voter's seat here.
	if namesake, isSameMachine := v.Find(s); namesake >= 0 && !isSameMachine {
		return v, false
	}

	// The voter gets the seat that it has already, or the first empty one.
	i := slices.IndexFunc(v.Seats[:], func(t Seat) bool { return t.Votes == 0 || t.Node == s.Node })
	if i < 0 || s.Votes <= v.Seats[i].Votes {
		return v, false
	}

	next = v
	next.Seats[i] = s
	for q := max(int(v.Quorum), next.Total()/2+1); q <= math.MaxUint8; q++ {
		next.Quorum = uint8(q)
		if v.overlaps(next) {
			return next, true
		}
	}
	return v, false
}

// Same reports whether v and w have the same quorum, voters and votes. It ignores their versions and the
// order of the voters.
func (v Voters) Same(w Voters) bool {
	return v.Quorum == w.Quorum && v.Total() == w.Total() &&
		!slices.ContainsFunc(v.Seats[:], func(s Seat) bool { return s.Votes > 0 && !slices.Contains(w.Seats[:], s) })
}

// overlaps reports whether every majority of v shares at least one voter with every majority of w.
func (v Voters) overlaps(w Voters) bool {
	for i, s := range w.Seats { // subtract the votes of a voter that is in both lists, so that they count only once
		if j, sure := v.Find(s); sure {
			w.Seats[i].Votes -= min(s.Votes, v.Seats[j].Votes)
		}
	}

	votes := 0 // number of votes of all voters that are in v or w
	for _, s := range slices.Concat(v.Seats[:], w.Seats[:]) {
		if s.Mark != Vacant {
			votes += int(s.Votes)
		}
	}

	// Two majorities without a common voter would need at least the sum of the two quorums.
	return votes < int(v.Quorum)+int(w.Quorum)
}

// Machine identifies a voter by the first bytes of its NodeID and by its mark, as a [Seat] does.
type Machine struct {
	Node [4]byte
	Mark uint16 // the random number of the voter's state directory
}

// Machine returns the id and the mark of the voter in this entry of the list of voters.
func (s Seat) Machine() Machine { return Machine{Node: s.Node, Mark: s.Mark} }

// IsZero reports whether m names no voter.
func (m Machine) IsZero() bool { return m == Machine{} }

// Seniority says since when the sender has been a voter, see PROTOCOL.md §6.4. It is zero in the packets of an
// instance without a quorum, and of the witness database. Its section has these fields:
//
//	| served 1 | epoch 8 | n 4 |
type Seniority struct {
	// Sent is true if the packet has the section. Such a sender answers a master with its vote even while it is not
	// among the voters, so that the vote is there as soon as the master adds it.
	Sent bool
	// Served is true if the sender has ever been a voter.
	Served bool
	// Since is the version of the list of voters in which the sender became a voter. Those with earlier versions are
	// preferred when the voters are chosen. It is zero if the sender has no such priority.
	Since Version
}
