package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// This file explains to an operator why an order cannot elect a master.

// force is the forced promotion.
var force = shell.Interlok("promote --force --yes")

// VotesMissing says why there are too few votes to elect a master, or returns "" if there are enough. It advises
// promote --force only if that may help, and could not make a second master.
func (f *Facts) VotesMissing() string {
	if f.View.Awaits {
		return f.foundingWaitText()
	}

	text := f.View.NoMajority
	switch {
	case !f.View.ForceHelps || f.mayMissMaster():
		return text
	case f.View.Why.Has(announce.ReasonWitness):
		return text + "; " + f.witnessAdvice()
	case f.Settings.ClusterID != "":
		return f.Target.Sprintf("%s; if the missing voters surely run nowhere else, run this on %s: %s",
			text, f.furthestCandidate(), force)
	}
	return f.Target.Sprintf("%s; if the others are surely dead, and not just out of reach: %s",
		text, shell.Interlok("promote --force").Short())
}

// witnessAdvice says what to do about missing votes if this instance is a witness, which cannot be forced.
func (f *Facts) witnessAdvice() string {
	canWork := func(p election.PeerView) bool { return f.isLive(p) && !p.Why.Has(announce.ReasonWitness) }
	if i := slices.IndexFunc(f.View.Peers, canWork); i >= 0 {
		return f.Target.Sprintf("a witness cannot become master: %s on %s says what to do",
			shell.Interlok("status"), f.View.Peers[i].Name)
	}
	return "a witness cannot become master: start a machine that can, or repair the network; " +
		`if all of them are lost for good, follow "Only the witness is left" in docs/recover.md`
}

// foundingWaitText returns the text that explains why a new instance does not found its cluster.
func (f *Facts) foundingWaitText() string {
	text := "this instance is new, and waits for all of failover.peers, or for a machine that has the cluster's " +
		"state or init's permit to found it: start them, or open the firewall; if init has just run, its machine " +
		"needs only a quorum once it has been running for " + f.Settings.Election.AloneWait.String()
	if f.Settings.Founded {
		text = "this instance is new, and waits for a machine that has the cluster's state: start one, or open the " +
			"firewall"
	}

	if f.advisesForce() {
		text += "; only if no machine has that state, begin with an empty cache: " + f.Target.Print(force)
	}
	return text
}
