package electiontest

import (
	"net/netip"
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
)

// founding returns what follows from Node.Setup. "init" is the machine on which init ran, and "listed" another one
// that init has listed. "unlisted" has joined with init's token, and "later" with that of the running cluster.
func (n *node) founding() election.Founding {
	switch {
	case n.spec.Setup == "", n.spec.Setup == "init" && !n.wiped:
		return election.FoundByVotes
	case n.spec.Setup == "later":
		return election.FoundNever
	}
	return election.FoundWithAll
}

func (n *node) founders() (f election.Founders) {
	for _, o := range n.s.nodes {
		if o != n && (o.spec.Setup == "init" || o.spec.Setup == "listed") {
			f.Others = append(f.Others, []netip.Addr{addr(o.i).Addr()})
		}
	}
	return f
}

// wipe empties the disk of a node that is not running. Unlike amnesia, it excuses only a warning of a loss.
func (n *node) wipe() {
	if !n.up {
		n.copyDisk(new(node))
		n.copied, n.lost, n.wiped, n.epoch = false, true, true, 0
	}
}

// fromBackup leaves on the disk what the subcommand restore does.
func (n *node) fromBackup() {
	const epoch = 10_000_000
	if n.s.chk.topEpoch > 0 { // The operator gives up what an earlier cluster has committed.
		n.s.chk.lossy, n.s.chk.promise = true, promised{}
	}
	n.disk = election.State{MaxEpoch: epoch, Reigned: epoch, Restored: epoch, Solo: true}
	n.kept.log = wlog{segs: []seg{{epoch: epoch, by: instanceID(n.s.sc.Seed, n.i, 1)}}, end: 100}
	n.kept.voucher = voucher{valid: true, durable: true, pos: n.kept.log.pos()}
}

func (s *sim) anyWiped() bool {
	return slices.ContainsFunc(s.nodes, func(n *node) bool { return n.wiped })
}

// remove stores a removal on all nodes. The removed one does not learn of it if it is not running.
func (s *sim) remove(gone *node, final bool) {
	r := election.Removal{Member: gone.seat, Final: final, List: s.chk.seats.latest.Version()}
	for _, n := range s.nodes {
		if n != gone || n.up {
			n.members.Removals = append(slices.Clone(n.members.Removals), r)
			n.run(func() { n.step(n.members) })
		}
	}
}
