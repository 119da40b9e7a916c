package witness

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// A successor can win by the former master's vote before the database has answered. It must get the witness's vote at
// once all the same, because the former master may stop before the lease has passed.
func TestSuccessorWinsBeforeTheWitnessAnswers(t *testing.T) {
	for resignedIn, wantsVote := range map[uint64]bool{2: true, 1: false} {
		at := &State{}
		a, b := newMachine(t, 'a', at, ""), newMachine(t, 'b', at, "")
		a.sends(2, true, b.id)
		a.asks()
		a.now += time.Second
		a.sends(2, true, b.id)
		said := a.asks()
		b.voters = heartbeat.Voters{Epoch: 1, Quorum: 2}
		b.voters.Add(heartbeat.Seat{Node: [4]byte(said.Node[:4]), Mark: said.Mark, Votes: said.Wish})
		b.sends(0, false, a.id)
		b.asks()

		b.seq++
		b.v.Sent(&heartbeat.Packet{Seq: b.seq, State: heartbeat.StateClaiming, Epoch: 3, Asks: 3, Voters: b.voters,
			Resigned: heartbeat.Resignation{Instance: a.id, Epoch: resignedIn, Heir: b.id}})
		b.sends(3, true, a.id)
		if hasVote := b.voted(b.asks()) == b.seq; hasVote != wantsVote {
			t.Errorf("the master of epoch 2 resigned in epoch %d; the witness votes at once: %v", resignedIn, hasVote)
		}
	}
}
