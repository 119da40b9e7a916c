package dbvote

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
	"github.com/interlok-ha/interlok-ha/witness"
)

// successor returns an instance whose claim names the resignation of the vote's holder, which was master in epoch 2.
// The database has not been asked since that claim.
func successor(t *testing.T, resignedIn uint64) *machine {
	at := &witness.State{Life: "first"}
	a, b := newMachine(t, 'a', at, ""), newMachine(t, 'b', at, "")
	a.sends(2, true, b.id)
	a.asks()
	a.now += time.Second
	a.sends(2, true, b.id)
	said := a.asks()
	b.voters = announce.Voters{Epoch: 1, Quorum: 2}
	b.voters.Add(announce.Seat{Node: [4]byte(said.Node[:4]), Mark: said.Mark, Votes: said.Wish})
	b.sends(0, false, a.id)
	b.asks()
	b.seq++
	b.v.Sent(&heartbeat.Packet{Seq: b.seq, State: heartbeat.StateClaiming, Epoch: 3, Asks: 3, Voters: b.voters,
		Resigned: heartbeat.Resignation{Instance: a.id, Epoch: resignedIn, Heir: b.id}})
	return b
}

// getsVote sends a heartbeat as the master of epoch 3, and reports whether the witness votes for it at once.
func (m *machine) getsVote() bool {
	m.sends(3, true)
	return m.voted(m.asks()) == m.seq
}

// A successor can win by the former master's vote before the database has answered. It must get the witness's vote at
// once all the same, because the former master may stop before the lease has passed.
func TestSuccessorWinsBeforeTheWitnessAnswers(t *testing.T) {
	if !successor(t, 2).getsVote() {
		t.Error("the successor has to wait for the vote")
	}
	if successor(t, 1).getsVote() {
		t.Error("the resignation from an earlier term frees the vote")
	}
}

// A database that goes back shows the former master again, although a third instance may have the vote.
func TestResignationFreesTheVoteOnlyAtFirst(t *testing.T) {
	b := successor(t, 2)
	old := *b.at
	b.getsVote()
	*b.at = old
	if b.now += 4500 * time.Millisecond; b.getsVote() {
		t.Error("the resignation frees the vote a second time")
	}
	b = successor(t, 2)
	if b.now += 6 * time.Second; b.getsVote() {
		t.Error("the resignation frees the vote more than a lease after the claim")
	}
}
