package dbvote

import (
	"encoding/hex"

	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/election/announce"
)

// packet builds the heartbeat that the witness would send if it were an instance.
func (v *Voter) packet() *heartbeat.Packet {
	v.seq++
	s := &v.sent
	seat := seatOf(v.reg)

	p := &heartbeat.Packet{
		Kind:     heartbeat.KindHeartbeat,
		State:    heartbeat.StateSlave,
		Flags:    heartbeat.FlagVoter,
		Traits:   announce.TraitVoters | announce.TraitSections,
		Node:     Node,
		Name:     Name,
		Instance: v.id,
		Seq:      v.seq,
		Mark:     seat.Mark,
		Wish:     seat.Votes,
		Voters:   v.reg.VoterList(),
		Promise:  heartbeat.Sighting{Epoch: v.highestVotedEpoch()},
		Delay:    v.cfg.Delay,
		Retries:  uint16(v.cfg.Retries),
		Votes:    1,
		Quorum:   v.cfg.Quorum,
		Heard:    []heartbeat.Heard{{Instance: v.cfg.Self.Prefix(), Seq: uint32(s.seq)}},

		// If the cluster has too many voters, those with a low Position are preferred. The witness uses 1, so
		// that an instance is left out instead: an instance can warn the operator, and a database cannot.
		Position: 1,
	}

	// The witness's vote does not count before the witness is in the list of voters.
	p.Flags.Set(!v.voteCounts(), heartbeat.FlagEmbargo)
	p.Copy.Flags = heartbeat.CopyCommits | heartbeat.CopyNone | heartbeat.CopyIntact
	p.Copy.Sole = v.reg.Borrower()
	p.MaxEpoch = v.reg.SoleEpoch

	// The heartbeat refuses this instance's claim, gives it the vote, or reports that another master is alive.
	switch {
	case s.asks > 0 && s.term == 0 && !v.mayGrant():
		p.Kind = heartbeat.KindRefusal
	case v.reg.Holder == v.self && v.votedSeq > 0:
		p.Promise.Instance = v.cfg.Self
		p.Promise.Seq = v.votedSeq
	case v.holderRenews && v.reg.Term > 0:
		p.Master = heartbeat.Sighting{Epoch: v.reg.Term, Seq: v.reg.Packet}
		_, _ = hex.Decode(p.Master.Instance[:], []byte(v.reg.Holder))
	}
	return p
}
