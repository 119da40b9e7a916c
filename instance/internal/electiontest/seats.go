package electiontest

import (
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// seatsSeen is what the checker knows of the lists of voters, from the packets that carry them.
type seatsSeen struct {
	latest announce.Voters
	// roster has the voters of the last full list that a majority has stored, and those of all later lists. So a
	// voter that a master has removed without a replacement still counts as one of the cluster.
	roster   []announce.Seat
	complete bool // the roster is the latest list

	actedAt    time.Duration // of the scenario's last action
	stuckSince time.Duration // since when nobody works although a majority lives; 0 = that is not so
	burstAt    time.Duration // when the count of changes began
	changes    int
}

// maxChanges is more than the steps that replace all voters of the largest scenario at once.
const maxChanges = 30

// sentVoters follows the list of voters, which must come to rest (L6).
func (c *checker) sentVoters(n *node, p *heartbeat.Packet) {
	k := &c.seats
	n.seat, n.list = announce.Machine{Node: [4]byte(p.Node[:4]), Mark: p.Mark}, p.Voters.Version()
	if k.latest.Older(&p.Voters) {
		if !k.latest.Same(p.Voters) {
			c.votersChanged(n)
		}
		k.latest, k.complete = p.Voters, false
		for _, s := range k.latest.Seats {
			if s.Votes > 0 && len(k.roster) > 0 && !slices.Contains(k.roster, s) {
				k.roster = append(k.roster, s)
			}
		}
	}
	if q := c.s.sc.Quorum; !k.complete && int(k.latest.Quorum) == q && k.latest.Total() == 2*q-1 {
		stored := 0
		for _, s := range k.latest.Seats {
			if c.anyAt(s, func(n *node) bool { return n.list == k.latest.Version() }) {
				stored += int(s.Votes)
			}
		}
		if k.complete = stored >= q; k.complete {
			k.roster = slices.Clone(k.latest.Seats[:])
		}
	}
}

func (c *checker) votersChanged(by *node) {
	s, k := c.s, &c.seats
	if s.now-k.burstAt > 2*c.down() {
		k.burstAt, k.changes = s.now, 0
	}
	k.changes++
	atRest := s.now-k.actedAt > c.stuckBound() && s.net.Loss == 0 && !c.disturbed() && !s.sc.Store
	if k.changes > maxChanges || atRest {
		s.violate("L6", "%s changes the list of voters again and again", by.spec.Name)
	}
}

// anyAt reports whether match is true for a node that has the seat s.
func (c *checker) anyAt(s announce.Seat, match func(*node) bool) bool {
	return slices.ContainsFunc(c.s.nodes, func(n *node) bool { return n.seat == s.Machine() && match(n) })
}

// stuckBound is how long an election may take with lost packets, failed claims and stale copies.
func (c *checker) stuckBound() time.Duration { return 8*c.down() + c.settleBound() }

// passStuck checks that the cluster is not stuck without a master while a majority lives (L5).
func (c *checker) passStuck(works bool, end time.Duration) {
	k := &c.seats
	switch {
	case works || !c.majorityLives() || c.mayWait():
		k.stuckSince = 0
	case k.stuckSince == 0:
		k.stuckSince = c.s.now
	case end-k.stuckSince > c.stuckBound()+c.s.slowSyncs():
		c.s.violate("L5", "no master for %v, although a majority lives", end-k.stuckSince)
	}
}

// majorityLives reports whether fewer votes of the roster are away than the quorum. The database is taken to be away,
// because the checker does not see its packets.
func (c *checker) majorityLives() bool {
	away := 0
	for _, s := range c.seats.roster {
		if !c.anyAt(s, func(n *node) bool { return n.up && n.diskSlow == 0 }) {
			away += int(s.Votes)
		}
	}
	return len(c.seats.roster) > 0 && away < c.s.sc.Quorum
}

// mayWait reports whether something other than the votes excuses that nobody is master.
func (c *checker) mayWait() bool {
	s := c.s
	anyNode := func(match func(*node) bool) bool { return slices.ContainsFunc(s.nodes, match) }
	candidate := anyNode(func(n *node) bool { return n.up && !n.spec.Witness && !n.held && n.spec.Voters == "" })
	loans := s.sc.Store || anyNode(func(n *node) bool { return n.spec.NoCopy })
	forRecords := s.caches() && (loans || c.damaged || c.lossy || s.sc.PromoteWait < 0)
	otherQuorum := anyNode(func(n *node) bool { return n.spec.Quorum != 0 && n.spec.Quorum != s.sc.Quorum })
	unreachable := c.disturbed() || s.net.Loss > 0.1
	return !candidate || forRecords || otherQuorum || unreachable || s.now < c.upkeep
}

// voterNames returns the nodes on the latest list of voters, in the order of the scenario.
func (c *checker) voterNames() string {
	var names []string
	for _, n := range c.s.nodes {
		if _, listed := c.seats.latest.Find(announce.Seat{Node: n.seat.Node, Mark: n.seat.Mark}); listed {
			names = append(names, n.spec.Name)
		}
	}
	return strings.Join(names, ",")
}
