package dbvote

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/witness/register"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

var errNoAnswerYet = errors.New("the first requests to the database have not finished yet")

// Err returns why the witness has no vote now, or [ErrMasterElsewhere], or nil.
func (v *Voter) Err() error {
	switch {
	case v.err != nil:
		return v.err
	case v.writeErr != nil:
		return v.writeErr
	case v.voteCounts():
		return v.checkMasterWrites()
	case register.IsCopy(v.stored):
		return register.CopyError(v.stored)
	case v.reg.ID == "":
		return shell.Errorf("the database has %s", schemes.NoRegister)
	}
	if !v.hasVote && !v.receivesFromHolder() {
		return v.errForeign()
	}
	return errors.New("the instances have not accepted this witness as a voter yet; " +
		"check that failover.witness is the same on all of them")
}

// errForeign explains why the witness has no vote while its register names an instance that this one does not know.
func (v *Voter) errForeign() error {
	names := strings.Join(v.reg.Names, ", ")
	taken := fmt.Sprintf("another cluster of this name (instances %s) already uses this witness database; "+
		"give one of the two clusters a different failover.cluster or a different database", names)
	switch {
	case !slices.Contains(v.reg.Names, v.sent.name):
		return errors.New(taken)
	case v.holderRenews:
		return errors.New(taken + ". If those are the instances of this cluster, this one has lost its state " +
			"directory, and needs the master's heartbeats: check the network")
	}
	return shell.Errorf("the register names this instance (among %s), but is not one of the voters that it has "+
		"stored: its state directory was lost, or the database is an earlier one. Start the other instances; "+
		"a master that receives their heartbeats takes the register over within %v. If they are gone, and no other "+
		"cluster has these names, run %s",
		names, (4 * v.takeoverWait()).Round(time.Second), shell.Interlok("witness init"))
}
