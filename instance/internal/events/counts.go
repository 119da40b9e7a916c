package events

import (
	"cmp"
	"maps"
	"slices"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Counts holds the numbers of election events, by cause and by type.
type Counts struct {
	Promoted map[election.Cause]uint64
	Demoted  map[election.Cause]uint64
	Events   map[string]uint64
}

// counter counts the events of the election.
type counter struct {
	Counts

	claimCause      election.Cause     // why this instance last tried to become master
	working         bool               // whether this instance has a term whose end is not counted yet
	sawMaster       bool               // whether any instance was master since the start of this one
	lastOtherMaster heartbeat.Sighting // id and epoch of the last master other than this instance
}

// These values of the metrics label "cause" supplement election.ClaimCauses and election.EndCauses.
const (
	byAnother = "another" // another instance became master, for a reason that only that instance knows

	// byOther stands for an event without a cause.
	byOther = "other"
	byStart = "start" // this instance became master, and there had been none before
)

func newCounter() *counter {
	return &counter{Counts: Counts{
		Promoted: map[election.Cause]uint64{},
		Demoted:  map[election.Cause]uint64{},
		Events:   map[string]uint64{},
	}}
}

// Counts returns a copy of the present numbers. It includes the causes that have not occurred yet, so that
// monitoring sees their first increase.
func (f *Feed) Counts() Counts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Counts{
		Promoted: withZeros(f.counts.Promoted, election.ClaimCauses, byAnother, byOther, byStart),
		Demoted:  withZeros(f.counts.Demoted, election.EndCauses, byOther),
		Events:   maps.Clone(f.counts.Events),
	}
}

// withZeros returns a copy of counts that has an entry for each of the given causes.
func withZeros(
	counts map[election.Cause]uint64, causes []election.Cause, more ...election.Cause,
) map[election.Cause]uint64 {
	all := map[election.Cause]uint64{}
	for _, cause := range slices.Concat(causes, more) {
		all[cause] = 0
	}
	maps.Copy(all, counts)
	return all
}

// add counts one event of the election.
func (c *counter) add(e election.Event) {
	c.Events[e.Type.String()]++
	switch e.Type {
	case election.EventState, election.EventPromoting: // protocol 3.3 has EventPromoting in place of a claim
		if e.Type == election.EventPromoting || e.State == heartbeat.StateClaiming {
			c.claimCause = e.Cause
		}

		// The first master of a cluster is elected because no heartbeat of a master arrives. That is a start, and no
		// failover.
		if c.claimCause == election.CauseSilence && !c.sawMaster {
			c.claimCause = byStart
		}
	case election.EventOpened:
		c.Promoted[cmp.Or(c.claimCause, byOther)]++
		c.claimCause = ""
		c.working = true
		c.sawMaster = true
		c.lastOtherMaster = heartbeat.Sighting{}
	case election.EventStopWork, election.EventLost:
		if c.working {
			c.working = false
			c.Demoted[cmp.Or(e.Cause, byOther)]++
		}
	case election.EventMaster:
		master := heartbeat.Sighting{Instance: e.Peer, Epoch: e.Epoch}
		if e.Peer.IsZero() || master == c.lastOtherMaster {
			break
		}
		// Do not count the first master that this instance sees, because it was master before this instance
		// started.
		if c.sawMaster {
			c.Promoted[byAnother]++
		}
		c.sawMaster = true
		c.lastOtherMaster = master
	}
}
