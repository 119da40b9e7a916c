package dbvote

import (
	"encoding/hex"
	"errors"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Master returns the other instance that has the witness's vote as master, and the epoch of its term. The epoch is 0
// if there is none, or if the register lacks its name.
func (v *Voter) Master() (id heartbeat.InstanceID, name string, epoch uint64) {
	r := &v.reg
	hasValidName := r.Name != "" && len(r.Name) <= heartbeat.MaxName
	if !v.voteCounts() || r.Holder == v.self || !hasValidName {
		return id, "", 0
	}
	_, _ = hex.Decode(id[:], []byte(r.Holder)) // Parse has checked it
	return id, r.Name, r.Term
}

// ErrMasterElsewhere is the one result of [Voter.Err] with which the witness still has its vote.
var ErrMasterElsewhere = errors.New("the master sends heartbeats, but does not write to the witness's database that " +
	"this instance uses. If the master's status has the problem witness, correct that. Otherwise one of the two uses " +
	"a copy, which could vote for a second master: make failover.witness lead to the same server on all instances, " +
	"and shut down a server that has been replaced")

// checkMasterWrites returns ErrMasterElsewhere if a live master has not written to the database for two leases. That
// reveals that the two instances use different copies of the database, even if nothing else distinguishes the copies.
func (v *Voter) checkMasterWrites() error {
	if v.readAt-max(v.unchangedSince, v.noMasterAt) > 2*v.takeoverWait() {
		return ErrMasterElsewhere
	}
	return nil
}
